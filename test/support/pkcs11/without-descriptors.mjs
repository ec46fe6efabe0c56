// Runs a command while a daemon has no free descriptor: without-descriptors.mjs PID COMMAND…
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';

const [pid, program, ...words] = process.argv.slice(2);
const setLimit = (limit) => execFileSync('prlimit', ['--pid', pid, `--nofile=${limit}:`]);
const limit = Math.max(...readdirSync(`/proc/${pid}/fd`).map(Number)) + 1;

/** Opens more connections than the daemon can hold. Resolves once it has turned one away. */
const fill = () =>
  new Promise((resolve) => {
    for (let i = 0; i < limit; i += 1) {
      connect(process.env.KEYSPAN_SOFTHSM_SOCKET)
        .on('error', resolve)
        .on('close', resolve)
        .resume();
    }
  });

setLimit(limit);
// with the daemon paused, the command ends before its connection is turned away
process.kill(Number(pid), 'SIGSTOP');
void fill();
execFileSync(program, words, { env: { ...process.env, KEYSPAN_TIMEOUT_FACTOR: '0.01' } });
process.kill(Number(pid), 'SIGCONT');
await fill();
setLimit(1_024);
process.exit();
