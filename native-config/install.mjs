// npm runs this on installation to compile the PKCS #11 module for this machine, which takes about
// a second. If there is no compiler, or npm does not run scripts, `keyspan pkcs11 env` compiles it
// later or reports what is missing. A failure here therefore never fails the installation.
import { existsSync } from 'node:fs';

const compiler = new URL('../dist/pkcs11/module/compile.js', import.meta.url);
if (existsSync(compiler)) {
  const { compileModule, compileSoftHsmModule, findModule, SOFTHSM_MODULE_NAME } =
    await import(compiler.href);
  const redirect = await import(new URL('redirect-libraries.js', compiler).href);
  // npx also runs this script in a checkout
  await Promise.allSettled([
    findModule() ?? compileModule(),
    findModule(undefined, SOFTHSM_MODULE_NAME) ?? compileSoftHsmModule(),
    redirect.findAuditLibrary() ?? redirect.compileAuditLibrary(),
  ]);
}
