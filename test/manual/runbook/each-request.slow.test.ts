// Each AWS request of prepare and move fails in turn, once.
// In CI, runbook-waits.test.ts covers the retries.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { RunbookRehearsal } from '../../support/manual/runbook-rehearsal.js';
import { sampleSize } from '../../support/sample.js';
import { step } from '../../support/step.js';

const LONGEST_MS = 3_600_000;

const SERVICES = {
  cloudhsm: { throttling: 'ThrottlingException', denial: 'AccessDeniedException' },
  ec2: { throttling: 'RequestLimitExceeded', denial: 'UnauthorizedOperation' },
  kms: { throttling: 'ThrottlingException', denial: 'AccessDeniedException' },
};
const FAILURES = ['throttling', 'lost answer', 'denial'] as const;
type Failure = (typeof FAILURES)[number];

function findService(request: string): keyof typeof SERVICES {
  if (/clusters|backups/.test(request)) return 'cloudhsm';
  return /subnets|security-groups/.test(request) ? 'ec2' : 'kms';
}

/** @param request such as `list-keys` */
function createFault(request: string, failure: Failure): object {
  const service = findService(request);
  const name = request.replaceAll(/(?:^|-)(\w)/g, (_, letter: string) => letter.toUpperCase());
  const action = `${service}:${name}`;
  if (failure === 'lost answer') return { action, when: 'after', drop: true };
  return { action, error: SERVICES[service][failure] };
}

/** The usual run gives each request one kind of failure, and an exhaustive one every kind. */
const ROUNDS = FAILURES.slice(0, sampleSize(1, FAILURES.length)).flatMap((_, round) =>
  ['prepare', 'move'].map((stage) => [stage, round] as const),
);

test.each(ROUNDS)(
  'whichever request of %s fails, the keys work afterwards (%i)',
  async (stage, round) => {
    const rehearsal = await RunbookRehearsal.start();
    const clusters = Object.values(await rehearsal.prepareMove());
    const { requests } = await rehearsal.runStages(stage);
    expect(requests).toContain('describe-subnets');

    for (const [at, request] of requests.entries()) {
      // no policy can deny it, and it comes before any change
      if (request === 'get-caller-identity') continue;
      const failure = FAILURES[(at + round) % FAILURES.length];
      await step(`${failure} at request ${at}, ${request}`, async () => {
        const direction = await rehearsal.findDirection(clusters);
        const variables = { ...direction, AWS_MAX_ATTEMPTS: '1' };
        const outcome = await rehearsal.runStages(stage, variables, async (sent) => {
          if (sent.length === at + 1) await rehearsal.keyspan.fault(createFault(sent[at], failure));
        });
        expect(outcome.requests.length).toBeGreaterThan(at);
        const allowedCodes = failure === 'denial' ? [0, 1, 2] : [0];
        expect(allowedCodes, outcome.output).toContain(outcome.code);
        const hasMoved = stage === 'move' && outcome.code === 0;
        const allowedClusters = hasMoved ? [direction.NEW_CLUSTER] : clusters;
        expect(allowedClusters, outcome.output).toContain(await rehearsal.findWorkingCluster());
      });
    }
  },
  LONGEST_MS,
);
