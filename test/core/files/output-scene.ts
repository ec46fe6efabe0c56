// Calls one of the two writers in a process of its own, which can exit or change user.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { encryptStream } from '../../../src/client/envelope/envelope.js';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

export const [ROOT, ALICE, BOB, TEAM, STRANGERS] = [0, 60_001, 60_002, 60_010, 60_011];
/** several chunks */
export const PLAINTEXT = randomBytes(2_500_000);
const generateDataKey = async () => ({
  Plaintext: Buffer.alloc(32, 9),
  CiphertextBlob: Buffer.from('blob'),
});
const SEALED = await buffer(encryptStream({ generateDataKey }, PLAINTEXT, { keyId: 'k' }));

interface Script {
  /** runs before the call */
  readonly before?: string;
  /** runs while the partial file exists */
  readonly meanwhile?: string;
}

/** Another user may be unable to read the checkout, so koffi is loaded before the change. */
const LOAD_KOFFI = `require('node:module').createRequire(process.argv[1])(
  '@koromix/koffi-' + process.platform + '-' + process.arch);`;

export const AS_ALICE = `${LOAD_KOFFI} process.setgroups([${TEAM}]);
  process.setgid(${ALICE}); process.setuid(${ALICE});`;

export const WRITERS = ['stream', 'content'] as const;

/** Each writes PLAINTEXT to `out`. The bundled `decryptFile` stands for the writer of streams. */
const CALLS = {
  stream: "decryptFile({ decrypt }, '../sealed', 'out')",
  content: "Promise.try(writeOutputFile, 'out', fs.readFileSync('../plain'))",
};
const IMPORTS = {
  stream: 'const { decryptFile } = require(process.argv[1]);',
  content: 'const { writeOutputFile } = require(process.argv[2]);',
};

export function prepare(folderMode = 0o777, writer: (typeof WRITERS)[number] = 'stream') {
  const root = temporaryDirectory();
  fs.chmodSync(root, 0o755);
  for (const [name, content] of Object.entries({ sealed: SEALED, plain: PLAINTEXT })) {
    fs.writeFileSync(join(root, name), content);
    fs.chmodSync(join(root, name), 0o644);
  }
  const folder = join(root, 'folder');
  fs.mkdirSync(folder);
  fs.chmodSync(folder, folderMode);
  const out = join(folder, 'out');
  return {
    folder,
    out,
    create(mode: number, uid = -1, gid = -1): void {
      fs.writeFileSync(out, 'old');
      fs.chownSync(out, uid, gid);
      fs.chmodSync(out, mode);
    },
    /** @returns `done`, or the error's code and message */
    write({ before = '', meanwhile = '' }: Script = {}): string {
      const script = `const fs = require('node:fs');
        ${IMPORTS[writer]}
        process.umask(0o022);
        ${before}
        const decrypt = async () => { ${meanwhile}; return { Plaintext: Buffer.alloc(32, 9) }; };
        ${CALLS[writer]}.then(
          () => console.log('done'), (error) => console.log(error.code, error.message));`;
      const modules = ['dist/library/client.cjs', 'dist/terminal/file-target.js'];
      const args = ['-e', script, ...modules.map((name) => packageFile(name))];
      return spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' }).stdout.trim();
    },
    /** Each file of the folder, by its name without the random part. */
    list: () =>
      Object.fromEntries(
        fs
          .readdirSync(folder)
          .map((name) => [name.replace(/\.\w{12}\./, '.'), describeFile(join(folder, name))]),
      ),
  };
}

export function describeFile(path: string): string {
  const content = fs.readFileSync(path);
  const what = content.equals(PLAINTEXT) ? 'plaintext' : `${content.length} bytes`;
  return `${what} ${(fs.statSync(path).mode & 0o777).toString(8)}`;
}
