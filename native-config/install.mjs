// npm runs this where the package is installed: it compiles the PKCS #11 module for this machine, in
// a second. Without a compiler, or where npm runs no scripts, `keyspan pkcs11 env` does it or says
// what is missing. So nothing here makes an installation fail.
import { existsSync } from 'node:fs';

const compiler = new URL('../dist/pkcs11-module/compile.js', import.meta.url);
if (existsSync(compiler)) {
  const { compileModule, findModule } = await import(compiler.href);
  // npx runs this too, in a checkout
  if (findModule() === undefined) await compileModule().catch(() => undefined);
}
