// Every file that Keyspan compiles ahead of time. `npm pack`, releases and the fallback of
// compiling on first use all work from this table.
import { join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { packageFile } from '../core/package-file.js';
import { compileAddon, compileC, compileForMusl, type BuildJob } from './compiler.js';
import { compileJar } from './java-compiler.js';

export interface Artifact {
  readonly file: string;
  /** what messages call it */
  readonly title: string;
  /** files or whole folders that the package contains, relative to its root */
  readonly sources: readonly string[];
  /** the same on every machine, because the file's digest covers them */
  readonly flags?: readonly string[];
  /** @throws KeyspanError KeyspanConfig with advice, if a tool is missing or fails */
  readonly build: (job: BuildJob) => Promise<unknown>;
  /** one file serves all platforms, and it is not a shared library */
  readonly isPortable?: true;
  /** it is for programs on another libc, so this process cannot load it */
  readonly isForeign?: true;
  /** the package is packed without it if it cannot be built */
  readonly isOptional?: true;
  /** the only platforms for which it exists */
  readonly platforms?: RegExp;
  /** users' configurations name it in `MODULE_FOLDER`, so a copy is kept there */
  readonly hasStablePath?: true;
}

/** The C sources of Keyspan's PKCS #11 module, as the build writes them. */
export const MODULE_FOLDER = 'dist/pkcs11-module';
/** Those of the module that is loaded in SoftHSM2's place. */
export const WATCH_FOLDER = 'dist/softhsm-module';
/** The C++ sources of pkcs11js and the headers of Node-API, as the build copies them. */
export const BINDING_FOLDER = 'dist/pkcs11js';
/** The JCE provider's constants, as the build writes them. */
export const JAVA_TABLES_FOLDER = 'dist/java';

const MODULE = { title: 'the PKCS #11 module', sources: [MODULE_FOLDER], build: compileC };

const WATCHING_MODULE = {
  ...MODULE,
  sources: [WATCH_FOLDER],
  // a later search for SoftHSM2 by name must find this, and not the library that it has loaded
  flags: ['-ldl', '-Wl,-soname,libsofthsm2.so'],
  platforms: /^linux-/,
  hasStablePath: true,
} as const;

const AUDIT_LIBRARY = {
  title: 'the library for LD_AUDIT',
  sources: ['native-config/redirect/audit.c'],
  // without these, the compiler would add calls into libc, and the linker would load it
  flags: ['-ffreestanding', '-fno-stack-protector', '-nostartfiles', '-Wl,--as-needed'],
  build: compileC,
  platforms: /-glibc$/,
  hasStablePath: true,
} as const;
const X86_AUDIT_LIBRARY = { ...AUDIT_LIBRARY, platforms: /-x64-glibc$/, isOptional: true } as const;

const TABLE = {
  /** through which the HSMs call SoftHSM2; it uses only Node-API, so it fits every Node.js */
  binding: {
    file: 'pkcs11js.node',
    title: 'the pkcs11js binding',
    sources: [BINDING_FOLDER],
    flags: ['-w', '-DNAPI_DISABLE_CPP_EXCEPTIONS', '-DNODE_GYP_MODULE_NAME=pkcs11'],
    build: compileBinding,
  },
  /** what applications load */
  module: { ...MODULE, file: 'libkeyspan_pkcs11.so', flags: ['-ldl'], hasStablePath: true },
  /** what applications in containers with musl, such as Alpine's, download from the daemon */
  muslModule: {
    ...MODULE,
    file: 'libkeyspan_pkcs11-musl.so',
    title: 'the PKCS #11 module for musl',
    build: compileForMusl,
    isForeign: true,
    isOptional: true,
    platforms: /-glibc$/,
  },
  /** loaded in SoftHSM2's place; it passes each call on to the real library */
  softHsmModule: { ...WATCHING_MODULE, file: 'libkeyspan_softhsm.so' },
  /** the same for a library with PKCS #11 3.x; it also exports the newer functions */
  softHsmModule3: {
    ...WATCHING_MODULE,
    file: 'libkeyspan_softhsm3.so',
    flags: [...WATCHING_MODULE.flags, '-DHAS_INTERFACES'],
  },
  /** the build of the module that AWS's client layout gets copies of */
  client: { ...MODULE, file: 'libcloudhsm_pkcs11.so', flags: ['-DAS_CLOUDHSM', '-ldl'] },
  /** what LD_AUDIT names */
  auditLibrary: { ...AUDIT_LIBRARY, file: 'libkeyspan_audit.so' },
  /** where 32-bit programs can run, each program's loader picks one of these by its `$PLATFORM` */
  auditX64: { ...X86_AUDIT_LIBRARY, file: 'libkeyspan_audit-x86_64.so' },
  auditHaswell: { ...X86_AUDIT_LIBRARY, file: 'libkeyspan_audit-haswell.so' },
  audit32: {
    ...X86_AUDIT_LIBRARY,
    file: 'libkeyspan_audit-i686.so',
    sources: ['native-config/redirect/audit-32.c'],
    flags: ['-m32', '-nostdlib', '-fno-stack-protector'],
    isForeign: true,
  },
  /** both the engine and the provider of AWS's client layout */
  openSsl: {
    file: 'libcloudhsm_openssl.so',
    title: 'the OpenSSL engine and provider',
    sources: [
      'native-config/openssl',
      ...['pkcs11.h', 'tables.h', 'formats.h'].map((name) => `${MODULE_FOLDER}/${name}`),
    ],
    flags: [
      '-DAS_CLOUDHSM',
      '-DOPENSSL_SUPPRESS_DEPRECATED',
      '-DOPENSSL_NO_FILENAMES',
      '-lcrypto',
      '-ldl',
      // OpenSSL keeps pointers to its methods after unloading it
      '-Wl,-z,nodelete',
    ],
    build: compileOpenSslModule,
    isOptional: true,
    platforms: /^linux-/,
  },
  jce: {
    file: 'cloudhsm-jce.jar',
    title: 'the JCE provider',
    sources: ['jce/com', 'jce/keyspan', JAVA_TABLES_FOLDER],
    // scripts/lint-java fails on warnings; here, those of a newer JDK must not stop a user
    flags: ['--release', '8', '-encoding', 'UTF-8', '-nowarn'],
    build: compileJar,
    isPortable: true,
    isOptional: true,
  },
} satisfies Record<string, Artifact>;

export type ArtifactName = keyof typeof TABLE;
export const ARTIFACTS: Readonly<Record<ArtifactName, Artifact>> = TABLE;

async function compileOpenSslModule(job: BuildJob): Promise<void> {
  try {
    await compileC({ ...job, flags: [...job.flags, `-I${packageFile(MODULE_FOLDER)}`] });
  } catch (cause) {
    if (!(cause instanceof KeyspanError) || !cause.message.includes('openssl/')) throw cause;
    const advice = 'install libssl-dev (or openssl-devel)';
    const message = `Building ${job.title} needs the headers of OpenSSL 3: ${advice}.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

/** `main.cpp` includes most of the other files. */
function compileBinding(job: BuildJob): Promise<void> {
  const folder = packageFile(BINDING_FOLDER);
  const sources = ['dl', 'common', 'main'].map((name) => join(folder, `src/${name}.cpp`));
  return compileAddon({ ...job, sources, flags: [...job.flags, `-I${join(folder, 'includes')}`] });
}
