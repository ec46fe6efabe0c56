// Lets a worker die with a pending restore, changes the installation, and then runs a command.
import { spawnSync } from 'node:child_process';

const [script, library, program, ...words] = process.argv.slice(1);
const { connectKeyspan } = await import(library);
const keyspan = await connectKeyspan();

const isWorker = program === undefined;
if (isWorker) {
  await (await keyspan.beginTest('a crash')).restoreAfterTest();
  process.exit(9);
}

spawnSync(process.execPath, [script, library], { stdio: 'inherit' });
await keyspan.account();
process.exit(spawnSync(program, words, { stdio: 'inherit' }).status ?? 1);
