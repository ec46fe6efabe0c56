// @module-tag bwrap
// @module-tag packaging
// @module-tag linux
// A runner's user is not root, but its containers run as root. Later steps must be able to replace
// and delete whatever a container has written.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const USER = 1001;
/** They let the substitute for docker become root, and the user find Node.js in root's home. */
const CAPABILITIES = '+setuid,+setgid,+dac_read_search';
const AS_USER = ['setpriv', `--reuid=${USER}`, `--regid=${USER}`, '--clear-groups'].concat(
  `--inh-caps=${CAPABILITIES}`,
  `--ambient-caps=${CAPABILITIES}`,
);

/** `docker run` with real mounts and a real root. Every image is this machine's /usr. */
const DOCKER = `#!/bin/bash
shift
options=()
while [[ $1 == -* ]]; do
  case $1 in
    -v)
      IFS=: read -r from to mode <<<"$2"
      options+=("--\${mode:+ro-}bind-try" "$from" "$to") && shift ;;
    -w) options+=(--chdir "$2") && shift ;;
    -e | --network | --user) shift ;;
  esac
  shift
done
exec setpriv --reuid=0 --regid=0 --clear-groups bwrap --ro-bind /usr /usr --tmpfs /usr/local \\
  --ro-bind /bin /bin --ro-bind /lib /lib --ro-bind-try /lib64 /lib64 --dev /dev \\
  --ro-bind "$IMAGE_TOOLS" /tools --ro-bind "$(realpath "$(command -v node)")" /node/node \\
  --setenv PATH /tools:/node:/usr/bin:/bin "\${options[@]}" "\${@:2}"
`;

/** A script that writes these files, and fails afterwards if `FAILS` is set. */
const scriptThatWrites = (...paths: string[]): string => `
  import { mkdirSync, writeFileSync } from 'node:fs';
  import { dirname } from 'node:path';
  for (const path of ${JSON.stringify(paths)}) {
    try {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, '');
    } catch (error) {
      if (error.code !== 'EROFS' && error.code !== 'ENOENT') throw error;
    }
  }
  if (process.env.FAILS) throw new Error('the build has failed');`;

const PROGRAM = '#!/bin/sh\n';
/** In this order, the build looks newer than its sources. */
const FILES = {
  'bin/docker': DOCKER,
  'tools/apk': PROGRAM,
  'tools/apt-get': PROGRAM,
  'tools/dnf': PROGRAM,
  'checkout/package.json': '{ "version": "1.2.3" }',
  'checkout/tsconfig.json': '',
  'checkout/src/main.ts': '',
  'checkout/scripts/build/pack.mjs': '',
  'checkout/scripts/build/native.mjs': scriptThatWrites(
    'dist/native/a-b/module',
    'dist/stable/module',
  ),
  'checkout/scripts/archive/main.mjs': scriptThatWrites('/out/archive'),
  'checkout/scripts/archive/check-symbols.mjs': '',
  'checkout/scripts/try-package': PROGRAM,
  'checkout/dist/cli/keyspan.cjs': PROGRAM,
  'checkout/node_modules/.package-lock.json': '',
  'checkout/node_modules/.cache/keyspan/built': '',
};

function createRunner() {
  const root = temporaryDirectory();
  for (const [name, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text, { mode: 0o755 });
  }
  for (const name of ['scripts/release', 'scripts/lib.sh']) {
    cpSync(packageFile(name), join(root, 'checkout', name));
  }
  symlinkSync(process.execPath, join(root, 'bin/node'));
  execFileSync('chown', ['-hR', `${USER}:${USER}`, root]);
  const env = { PATH: `${root}/bin:/usr/bin:/bin`, IMAGE_TOOLS: join(root, 'tools') };
  return {
    release: (words: readonly string[], more = {}) =>
      outputIn(root, [...AS_USER, 'checkout/scripts/release', ...words], { ...env, ...more }),
    find: (...words: string[]) => outputIn(root, ['find', ...words]),
  };
}

const NOT_THE_USERS = ['.', '!', '-uid', `${USER}`, '-o', '!', '-gid', `${USER}`];

beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can become another user'));

describe.each([
  ['native', 'glibc', 'out/a-b/module'],
  ['native', 'musl', 'out/a-b/module'],
  ['archive', 'glibc', 'out/archive'],
  ['archive', 'musl', 'out/archive'],
])('the step %s for %s', (step, libc, result) => {
  test("leaves only the user's files, and can be repeated", async () => {
    const { release, find } = createRunner();
    await release([step, 'out', libc]);
    expect(await find('out', '-type', 'f')).toBe(`${result}\n`);
    expect(await find(...NOT_THE_USERS)).toBe('');
    await release([step, 'out', libc]);
  });

  test("fails with its container, and still leaves only the user's files", async () => {
    const { release, find } = createRunner();
    await expect(release([step, 'out', libc], { FAILS: '1' })).rejects.toThrow('build has failed');
    expect(await find(...NOT_THE_USERS)).toBe('');
  });
});
