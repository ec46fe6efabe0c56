// Runs a scenario in new user, network, mount and PID namespaces. Its network has no route to the
// outside, it needs no privileges, and all its processes end when it does.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

const INSIDE = new URL('./inside.mjs', import.meta.url).pathname;
const NAMESPACES = ['--user', '--map-root-user', '--net', '--mount', '--pid', '--mount-proc'];

/**
 * @param scenario the name of a module in `scenarios`
 * @param options is passed to it. `verbose` shows its progress, and `keep` keeps its files.
 * @returns its report
 */
export async function runScenario(scenario, options = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-lab-'));
  const program = [process.execPath, INSIDE, folder, scenario, JSON.stringify(options)];
  // the scenario ends when its standard input closes, which also happens if this process is killed
  const child = spawn('unshare', [...NAMESPACES, '--fork', '--kill-child', ...program], {
    env: {
      PATH: `${process.env.PATH}:/usr/sbin:/sbin`,
      HOME: folder,
      NODE_NO_WARNINGS: '1',
      AWS_EC2_METADATA_DISABLED: 'true',
      KEYSPAN_HSM_MODULE: process.env.KEYSPAN_HSM_MODULE,
      KEYSPAN_PASSWORD_COST: process.env.KEYSPAN_PASSWORD_COST,
    },
  });
  const progress = [];
  child.stderr.on('data', (chunk) => progress.push(chunk));
  if (options.verbose) child.stderr.pipe(process.stderr);
  try {
    const [report, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
    if (code === 0) return JSON.parse(report);
    throw new Error(
      `The scenario ${scenario} failed.\n${options.verbose ? '' : progress.join('')}`,
    );
  } finally {
    if (options.keep) process.stderr.write(`The files are in ${folder}.\n`);
    else rmSync(folder, { recursive: true, force: true });
  }
}
