// Runs a shell script in a test, as a test suite would:
//   node starter.mjs SCRIPT startKeyspan
//   node starter.mjs SCRIPT kit [OPTIONS]
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

const [script, way, ...options] = process.argv.slice(2);

function run(variables, unset = []) {
  const env = { ...process.env, ...variables };
  for (const name of unset) delete env[name];
  process.exitCode = spawnSync('sh', ['-e', script], { env, stdio: 'inherit' }).status ?? 1;
}

if (way === 'startKeyspan') {
  const { startKeyspan } = await import('../../../dist/library/testing.mjs');
  const keyspan = await startKeyspan({ hsms: 1 });
  run(keyspan.env);
  await keyspan.stop();
} else {
  const stdio = ['pipe', 'pipe', 'inherit'];
  const kit = spawn('keyspan', ['kit', '--protocol', '1', '--hsms', '1', ...options], { stdio });
  const [line] = await once(createInterface({ input: kit.stdout }), 'line');
  const { result, error } = JSON.parse(line);
  if (error) throw new Error(error.message);
  run(result.account.env, result.account.unset);
  kit.stdin.end();
}
