// Ports, addresses and files that an installation relies on change between or during its starts.
// @module-tag long
// @module-tag linux
// @module-tag network
// @module-tag jq
import { describe, expect, test } from 'vitest';
import { onPrivateMachine } from '../../support/daemon/private-machine.js';
import { MANY_STEPS } from '../../support/step.js';

const UP = 'keyspan up --detach --hsms 1 > /dev/null';

describe('if the usual port is taken', MANY_STEPS, () => {
  const OTHER = `${UP} --home other`;
  const WARNING = /^Warning: port 4599 is in use, so the AWS endpoint listens on \d+ from .*\n$/;

  test('a home that has had it says so once, and keeps the new one', async (context) => {
    const { stdout, stderr } = await onPrivateMachine(
      context,
      `show() { keyspan status --json | jq -r .endpoints.aws; }
      export KEYSPAN_HOME=$HOME/own
      ${UP}; keyspan down > /dev/null
      ${OTHER}; ${UP}; show
      keyspan down > /dev/null; keyspan down --home other > /dev/null
      ${UP}; show`,
    );
    const [first, second] = stdout.split('\n');
    expect(stderr).toMatch(WARNING);
    expect(stderr).toContain(`listens on ${new URL(first).port} `);
    expect(second).toBe(first);
  });

  test('the default home says so at its first start', async (context) => {
    expect((await onPrivateMachine(context, `${OTHER}; ${UP}`)).stderr).toMatch(WARNING);
  });

  test('new homes, copies, ephemeral installations and --port 0 are silent', async (context) => {
    const { stderr } = await onPrivateMachine(
      context,
      `${OTHER}; keyspan down --home other > /dev/null; cp -a other copy; ${OTHER}
      ${UP} --home copy
      ${UP} --home worker
      ${UP} --ephemeral; keyspan down > /dev/null
      ${UP} --port 0`,
    );
    expect(stderr).toBe('');
  });
});

test('up says that the temporary folder is read-only', async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `export TMPDIR=/tmp/own; mkdir $TMPDIR; mount -t tmpfs -o ro none $TMPDIR
    ! keyspan up --detach --hsms 1 2>&1`,
  );
  expect(stdout).toMatch(/KeyspanConfig.* in \/tmp\/own: the disk is read-only .*XDG_RUNTIME_DIR/);
});

describe('if the address of --bind is gone', MANY_STEPS, () => {
  const BIND = '--bind 192.0.2.1';
  const loseAddress = (start: string): string => `
    ip address add 192.0.2.1/32 dev lo
    { ${start}; } 2> /dev/null
    ip address delete 192.0.2.1/32 dev lo
    show() { keyspan status --json | jq -r .pid; }
    before=$(show)`;
  const DOWN = 'keyspan down > /dev/null';
  const OWN_KEY = 'KEYSPAN_ACCESS_KEY_ID=team KEYSPAN_SECRET_ACCESS_KEY=secret';

  test.for([
    ['the AWS endpoint', `${UP} ${BIND} --auth any`],
    ['the AWS endpoint with a stored key', `${OWN_KEY} ${UP}; ${DOWN}; ${UP} ${BIND}`],
    ['the XKS proxy', `${UP} ${BIND} --xks-port 0`],
    ['HSMs with their own ports', `${UP} --eni-mode ports; ${DOWN}; ${UP} ${BIND}`],
  ])('restart leaves %s running, until it gets another', async ([, start], context) => {
    const { stdout } = await onPrivateMachine(
      context,
      `${loseAddress(start)}
      ! keyspan restart 2>&1
      [ "$(show)" = $before ]
      keyspan restart --bind 127.0.0.1 > /dev/null`,
    );
    expect(stdout).toMatch(/192\.0\.2\.1, which is not an address .* was left running/);
  });

  test('restart goes ahead if nothing listens there', async (context) => {
    const { stdout } = await onPrivateMachine(
      context,
      `${loseAddress(`${UP} ${BIND}`)}; keyspan restart; [ "$(show)" != $before ]`,
    );
    expect(stdout).toContain('READY');
  });
});

test("a start without --bind closes the HSMs' ports", MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `show() { ss -ltnH | grep -cv ' 127\\.' || true; }
    ${UP} --eni-mode ports --bind 0.0.0.0 2> /dev/null; show
    keyspan restart > /dev/null 2>&1; show
    keyspan down > /dev/null; ${UP}; show`,
  );
  expect(stdout).toBe('1\n1\n0\n');
});

test('status advises a restart for HSMs whose Node.js is gone', MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `cp "$node" old-node; node=$HOME/old-node keyspan up --detach --hsms 2 > /dev/null; rm old-node
    for at in 0 1; do
      hsm() { keyspan status --json | jq -r ".cluster.hsms[$at].$1"; }
      kill -KILL $(hsm pid)
      eventually '[ $(hsm state) = FAILED ]'
      keyspan status; echo ---
    done
    keyspan restart > /dev/null; keyspan status --json | jq -r .state`,
  );
  const [oneFailed, allFailed, afterwards] = stdout.split('---\n');
  for (const status of [oneFailed, allFailed]) {
    expect(status).toContain('keyspan restart');
    expect(status).not.toMatch(/hsm wipe|--recover/);
  }
  expect(afterwards).toBe('READY\n');
});
