// The runbook's functions, with stand-ins for an AWS and a client that never finish.
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

function runFunctions(script: string, timeouts: NodeJS.ProcessEnv = {}): Promise<string> {
  return outputIn(temporaryDirectory(), ['bash', '-c', `source "$RUNBOOK"\n${script}`], {
    RUNBOOK: packageFile('docs/runbook.sh'),
    AWS_REGION: 'us-east-1',
    CLUSTER: 'cluster-1',
    POLL: '0.05',
    ...timeouts,
  });
}

const awsAnswers = (answer: string): string => `aws() {
  if [ "$2" = create-hsm ]; then echo hsm-1; else echo ${answer}; fi
}`;

test.each([
  ['add_hsm a', 'CREATE_IN_PROGRESS', 'hsm-1'],
  ['delete_hsm hsm-1', 'DELETE_IN_PROGRESS', 'the deletion of hsm-1'],
  ['await_backup_after backup-1', 'False', 'a new backup of cluster-1'],
  ['copy_backup backup-1', 'None', 'the copy of backup-1'],
])('%s gives up at the deadline', async (command, answer, subject) => {
  const result = runFunctions(`${awsAnswers(answer)}\n${command}`, { WAIT_TIMEOUT: '1' });
  await expect(result).rejects.toThrow(`Gave up waiting for ${subject} after 1 seconds.`);
  await expect(result).rejects.toThrow(`but got ${answer}.`);
});

test.each([
  ['add_hsm a', 'DEGRADED', 'hsm-1'],
  ['copy_backup backup-1', 'DELETED', 'the copy of backup-1'],
])('%s stops at once when the state is %s', async (command, state, subject) => {
  await expect(runFunctions(`${awsAnswers(state)}\n${command}`)).rejects.toThrow(
    `Stopped waiting for ${subject}, because it is ${state}.`,
  );
});

/** Each description of the HSM is the next of these lines. After them, the HSM is gone. */
const describing = (...lines: string[]): string => `printf '${lines.join('\\n')}\\n' > answers
  aws() { if [ "$2" = describe-clusters ]; then head -n 1 answers && sed -i 1d answers; fi; }
  delete_hsm hsm-1; echo "done, with $(wc -l < answers) answers left"`;
const DELETING = 'DELETE_IN_PROGRESS';

test.each(['ACTIVE', 'DEGRADED'])('a deletion stops if the HSM is %s again', async (state) => {
  await expect(runFunctions(describing(DELETING, `${state}\\tAny words.`))).rejects.toThrow(
    `hsm-1 was not deleted, and is ${state}. Any words.`,
  );
});

test.each([
  ['still shows its earlier state', ['DEGRADED', 'ACTIVE\\tHSM created.', DELETING]],
  ['has a message while it is being deleted', ['DELETE_IN_PROGRESS\\tAny words.', DELETING]],
  ['is listed as deleted', [DELETING, 'DELETED']],
])('a deletion waits for an HSM that %s', async (_, lines) => {
  expect(await runFunctions(describing(...lines))).toContain('done, with 0 answers left');
});

test('a wait stops at once when its request fails', async () => {
  await expect(runFunctions('aws() { false; }; await_backup_after backup-1')).rejects.toThrow(
    'Stopped waiting for a new backup of cluster-1, because the request failed.',
  );
});

const failing = (message: string, condition: string): string => `sleep() { :; }
  aws() { if ${condition}; then echo '${message}' >&2; return 255; fi; echo ACTIVE; }`;
const AWAIT = 'await cluster-1 ACTIVE cluster State; echo done';

test.each([
  'An error occurred (ThrottlingException) when calling the DescribeClusters operation',
  'An error occurred (CloudHsmInternalFailureException) when calling the CreateHsm operation',
  'An error occurred (503) when calling the DescribeClusters operation',
  '{ "Message": "Slow down.", "Code": "ThrottlingException" }',
  'Code: ThrottlingException',
  'ThrottlingException\tSlow down.',
  '|  ThrottlingException |  Slow down.  |',
  '|  Code   |  ThrottlingException  |',
  'Could not connect to the endpoint URL',
  'Failed to connect to proxy URL',
  'Read timeout on endpoint URL',
  'Connection was closed before we received a valid response from endpoint URL',
])('a wait goes on after: %s', async (message) => {
  const script = `${failing(message, 'mkdir first || mkdir second')}\n${AWAIT}`;
  expect(await runFunctions(script)).toContain('done');
});

test.each([
  ['descriptor 5', 'exec 5> notes; check() { echo noted >&5 && echo ACTIVE; }'],
  ['trace', 'exec 5> trace; BASH_XTRACEFD=5; set -x; check() { echo ACTIVE; }'],
  ['variables', 'status=ACT errors=IVE; check() { echo "$status$errors"; }'],
  ['functions', 'repeat_request() { false; }; check() { echo ACTIVE; }'],
])("a wait leaves its caller's %s alone", async (_, setUp) => {
  const script = `${setUp}\nawait cluster-1 ACTIVE check; echo done`;
  expect(await runFunctions(script, { WAIT_TIMEOUT: '1' })).toContain('done');
});

test('a command is repeated although an earlier request of it was refused', async () => {
  const errors = 'An error occurred (NotFoundException)\nAn error occurred (ThrottlingException)';
  expect(await runFunctions(`${failing(errors, 'mkdir first')}\n${AWAIT}`)).toContain('done');
});

test('a wait does not repeat a refused request', async () => {
  const refusal = failing('An error occurred (AccessDeniedException)', 'mkdir first');
  await expect(runFunctions(`${refusal}\n${AWAIT}`)).rejects.toThrow('AccessDeniedException');
});

test.each([
  ['after a minute', '', 60],
  ['at a deadline of its caller', 'RUNBOOK_RETRY_DEADLINE=$((SECONDS + 600))', 600],
])('a request that keeps failing is given up %s', async (_, deadline, seconds) => {
  const script = `${failing('Could not connect to the endpoint URL', 'true')}
    sleep() { SECONDS=$((SECONDS + 30)); }
    SECONDS=0; ${deadline}
    runbook_retry aws 2> /dev/null || echo "$((SECONDS / 30 * 30))"`;
  expect(Number(await runFunctions(script))).toBe(seconds);
});

test.each(['WAIT_TIMEOUT', 'SESSION_TIMEOUT'])('%s with a unit is refused', async (name) => {
  await expect(runFunctions('true', { [name]: '5m' })).rejects.toThrow(`${name} must be a whole`);
});

const LOGIN = '"login --username carol --role admin"';
const answerAndHang = (code: number): string =>
  `printf '{\\n"error_code": ${code}\\n}\\n'; exec sleep 600`;

// A client that was left running would keep the script's output open, and time these tests out.
test.each([
  ['is silent', 'exec sleep 600', `did not answer ${LOGIN} within 2 seconds.`],
  ['never ends its answer', 'while echo retrying; do sleep 0.1; done', `did not answer ${LOGIN}`],
  ['exits', 'exit 1', `exited without answering ${LOGIN}.`],
  ['reports an error', answerAndHang(1), `refused ${LOGIN}.`],
  ['does not quit', answerAndHang(0), 'did not quit within 2 seconds.'],
])('a session ends with a message if cloudhsm-cli %s', async (_, client, message) => {
  const script = `cloudhsm-cli() { ${client}; }; log_in carol; log_out`;
  await expect(runFunctions(script, { SESSION_TIMEOUT: '2' })).rejects.toThrow(message);
});
