// Docker's --tmpfs mounts a folder with noexec, and so do hardened systems.
// @module-tag linux
// @module-tag network
import { expect, test } from 'vitest';
import { onPrivateMachine } from '../support/daemon/private-machine.js';
import { MANY_STEPS } from '../support/step.js';

/** The package may be below /var/tmp, and must stay executable. */
const NO_EXEC = `
  mount -o remount,bind,noexec /tmp
  mount --bind "$package" "$package"
  mount --rbind /var/tmp /var/tmp
  mount -o remount,bind,noexec /var/tmp`;

const USE_CLIENT = `
  keyspan run --hsms 1 --cloudhsm -- sh -ec '
    cloudhsm-cli key list > /dev/null
    pkcs11-tool --module $KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so -L > /dev/null
    dirname $KEYSPAN_CLOUDHSM_PREFIX'`;

test('the client avoids a TMPDIR with noexec, and leaves nothing', MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `export TMPDIR=/tmp/own; mkdir $TMPDIR; mount -t tmpfs -o noexec none $TMPDIR
    # a killed run has left this
    mkdir /tmp/keyspan-run-99999-abcdef
    ${USE_CLIENT}
    keyspan run --hsms 1 --token app:1234 -- softhsm2-util --show-slots | grep -ow app
    find /tmp -name 'keyspan-run-*'`,
  );
  expect(stdout).toBe('/tmp\napp\n');
});

test('the cache is the last resort', MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `mount -t tmpfs none $HOME; ${NO_EXEC}; ${USE_CLIENT}`,
  );
  expect(stdout).toBe('/tmp/user/.cache/keyspan\n');
});

test('without any such folder, run and up name the cause', MANY_STEPS, async (context) => {
  const { stderr } = await onPrivateMachine(
    context,
    `${NO_EXEC}
    keyspan run --hsms 1 --cloudhsm -- true
    keyspan up --detach --hsms 1 --cloudhsm`,
  );
  expect(stderr).toContain('/tmp is mounted with noexec. Set TMPDIR');
  expect(stderr).toContain('public/cloudhsm is mounted with noexec. Choose a home');
});
