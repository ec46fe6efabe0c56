// In CI, key-store-runbook.slow.test.ts kills a move at its changes.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import type { ChildProcess } from 'node:child_process';
import { expect, test } from 'vitest';
import { RunbookRehearsal } from '../../support/manual/runbook-rehearsal.js';
import { sampleSize } from '../../support/sample.js';
import { MANY_STEPS, step } from '../../support/step.js';

const signalGroup = ({ pid }: ChildProcess, signal: string) => process.kill(-Number(pid), signal);
function closeOutput(script: ChildProcess): ChildProcess {
  script.stdout?.destroy();
  script.stderr?.destroy();
  return script;
}

const INTERRUPTIONS: Record<string, (script: ChildProcess) => unknown> = {
  SIGTERM: (script) => script.kill('SIGTERM'),
  'Ctrl-C under tee': (script) => signalGroup(closeOutput(script), 'SIGINT'),
  'a closed pipe': closeOutput,
  'a closed terminal': (script) => signalGroup(closeOutput(script), 'SIGHUP'),
  SIGKILL: (script) => signalGroup(script, 'SIGKILL'),
  SIGQUIT: (script) => signalGroup(script, 'SIGQUIT'),
  'Ctrl-C': (script) => signalGroup(script, 'SIGINT'),
};

/** Each pattern matches the requests up to that step. */
const STEPS = {
  'the first check': /list-keys$/,
  disconnecting: /disconnect-custom-key-store$/,
  'waiting for the disconnection': /disconnect-custom-key-store describe/,
  'the second check': /disconnect-custom-key-store .* list-keys$/,
  updating: /update-custom-key-store$/,
  'after the update': /update-custom-key-store describe/,
  connecting: / connect-custom-key-store$/,
  'waiting for the connection': / connect-custom-key-store describe/,
};

/** The usual run has each step and each interruption, and an exhaustive one has every pair. */
const ROUNDS = Array.from(
  { length: sampleSize(1, Object.keys(INTERRUPTIONS).length) },
  (_, at) => at,
);

test.each(ROUNDS)('an interrupted move leaves a working store (%i)', MANY_STEPS, async (round) => {
  const rehearsal = await RunbookRehearsal.start();
  const clusters = Object.values(await rehearsal.prepareMove());
  const interruptions = Object.entries(INTERRUPTIONS);

  for (const [at, [name, pattern]] of Object.entries(STEPS).entries()) {
    const [kind, interrupt] = interruptions[(at + round) % interruptions.length];
    await step(`${kind} at ${name}`, async () => {
      const direction = await rehearsal.findDirection(clusters);
      let isInterrupted = false;
      const { code } = await rehearsal.runStages('move', direction, (requests, script) => {
        isInterrupted ||= pattern.test(requests.join(' '));
        // an impatient operator repeats it at every later request
        if (isInterrupted) interrupt(script);
      });
      expect([isInterrupted, code]).toEqual([true, kind === 'SIGKILL' ? null : 2]);
      if (kind === 'SIGKILL') await rehearsal.runStages('move', direction);
      expect(clusters).toContain(await rehearsal.findWorkingCluster());
    });
  }
});
