// Each test does with `keyspan/testing` what scenarios.ts tells it to.
// Usage: puppet.mjs LIBRARY [WORKERS]. Without WORKERS, it joins the surrounding installation.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { obey, readOptions } from './obey.mjs';

const [library, workers] = process.argv.slice(2);
const { connectKeyspan, shareKeyspan } = await import(library);

function fail(text) {
  process.stdout.write(`${text}\n`);
  process.exitCode = 1;
}

if (workers === undefined) {
  const installation = await connectKeyspan();
  for (let number = 0; number < Number(process.env.PUPPET_TESTS); number += 1) {
    const keyspan = await installation.beginTest(`obeys ${number}`);
    const ending = await obey(keyspan);
    if (ending === 'fail') fail(`told to fail\n${await keyspan.refusals()}`);
    await keyspan.stop({ passed: ending === 'pass' }).catch(({ message }) => fail(message));
  }
} else {
  const release = await shareKeyspan(readOptions());
  const run = () => spawn(process.execPath, process.argv.slice(1, 3), { stdio: 'inherit' });
  const ends = await Promise.all(Array.from({ length: workers }, () => once(run(), 'exit')));
  process.exitCode = Math.max(...ends.map(([code]) => code));
  await release();
}
