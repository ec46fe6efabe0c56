// npm runs this in a checkout: after `npm ci`, before `npm pack`, and twice when a project installs
// the package from a git URL. npx runs it too, on first use.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

/** Programs read the output of `npm pack`, so only errors are shown. */
function run(command) {
  const args = ['-c', `source scripts/lib.sh && ${command}`];
  const { status } = spawnSync('bash', args, { stdio: ['ignore', 'ignore', 'inherit'] });
  if (status !== 0) process.exit(status ?? 1);
}

const { npm_command: command } = process.env;
// in a fresh clone, the tarball would otherwise have no code
if (command === 'pack' && !existsSync('node_modules')) run('install_modules --build-only');

if (existsSync('node_modules/typescript')) {
  // this skips a build that is up to date, so a running cluster does not lose its code
  run('build');
  // under npx, each native file is compiled when a command first needs it
  if (command !== 'exec') run('node scripts/build/native.mjs');
} else {
  process.stderr.write('keyspan: not compiled, since TypeScript is not installed\n');
}
