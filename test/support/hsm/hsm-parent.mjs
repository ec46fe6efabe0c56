/**
 * A minimal daemon: starts the HSM that its argument describes (a launch line in JSON), prints the
 * HSM's pid once it listens, and waits to be killed.
 */
import { HsmProcess } from '../../../dist/cluster/supervision/process.js';

const launch = JSON.parse(process.argv[2] ?? '');
const child = new HsmProcess({
  launch,
  hasOther: () => true,
  events: {
    launched: (line) => process.stdout.write(`${'failed' in line ? line.message : child.pid}\n`),
    exited: () => process.exit(1),
    silent: () => undefined,
    lost: () => undefined,
    heard: () => undefined,
  },
});
