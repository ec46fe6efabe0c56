import { execFile, spawnSync } from 'node:child_process';
import { expect, type TestContext } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';

const NAMESPACES = '--map-root-user --mount --net --pid --kill-child --mount-proc'.split(' ');

const PRELUDE = `
  set -eu
  node=$0 package=$1
  mount -t tmpfs none /tmp
  ip link set lo up
  export HOME=/tmp/user
  mkdir $HOME
  cd $HOME
  unset TMPDIR XDG_RUNTIME_DIR XDG_CACHE_HOME KEYSPAN_HOME
  keyspan() { "$node" "$package/dist/cli/keyspan.cjs" "$@"; }
  eventually() {
    for _ in $(seq 300); do eval "$1" && return; sleep 0.1; done
    echo "this never held: $1" >&2; return 1
  }`;

/**
 * Runs a bash script, which must succeed, with its own /tmp, ports and processes. It has the
 * functions `keyspan` and `eventually CONDITION`, and the variables `node` and `package`.
 * The test needs the tags `linux` and `network`.
 */
export async function onPrivateMachine(
  { skip, signal }: Pick<TestContext, 'skip' | 'signal'>,
  script: string,
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const needed = [process.execPath, packageFile('.')];
  skip(spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0, 'it needs namespaces');
  skip(
    needed.some((path) => path.startsWith('/tmp/')),
    'it hides /tmp, where Node.js or Keyspan is',
  );
  const words = [...NAMESPACES, 'bash', '-c', `${PRELUDE}\n${script}`, ...needed];
  const { hasFailed, ...output } = await new Promise<{
    hasFailed: boolean;
    stdout: string;
    stderr: string;
  }>((resolve) => {
    execFile('unshare', words, { signal, killSignal: 'SIGKILL' }, (error, stdout, stderr) =>
      resolve({ hasFailed: error !== null, stdout, stderr }),
    );
  });
  expect(hasFailed, output.stdout + output.stderr).toBe(false);
  return output;
}
