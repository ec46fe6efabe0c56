// A cleaner deletes files from /tmp, all at once or only some.
// @module-tag linux
// @module-tag network
// @module-tag jq
import { expect, test } from 'vitest';
import { onPrivateMachine } from '../../support/daemon/private-machine.js';
import { MANY_STEPS } from '../../support/step.js';

/** The daemon is paused meanwhile, because it would refill a folder that is being emptied. */
const CLEAN = `
  pid=$(keyspan status --json | jq .pid)
  list() { find /tmp/keyspan-* -printf '%p %y %m %l\\n' | sort; }
  before=$(list)
  clean() {
    kill -STOP $pid; rm -r "$@"; kill -CONT $pid
    eventually '[ "$(list 2>&1)" = "$before" ]'
  }`;

test('the watch comes back, for new programs and running ones', MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `export SOFTHSM2_CONF=$HOME/softhsm2.conf
    mkdir tokens; echo "directories.tokendir = $HOME/tokens" > $SOFTHSM2_CONF
    softhsm2-util --init-token --free --label app --pin 1234 --so-pin 5678 > /dev/null
    keyspan up --detach --hsms 1 --softhsm > /dev/null
    variables=$(keyspan env)
    folder=$(eval "$variables"; dirname $KEYSPAN_SOFTHSM_SOCKET)
    reader() (
      eval "$variables"
      exec "$node" "$package/test/support/pkcs11/random-reader.cjs" $KEYSPAN_SOFTHSM_LIBRARY
    )
    coproc reader
    ask() { echo >&\${COPROC[1]}; read -r answer <&\${COPROC[0]}; echo $answer; }
    fail_next() {
      keyspan fault add --call C_GenerateRandom --error CKR_FUNCTION_FAILED > /dev/null
    }
    ask
    ${CLEAN}
    for files in '/tmp/keyspan-*' $folder/sock $folder/secret "$folder/[0-9a-f]*" \\
      '/tmp/keyspan-*/softhsm.sock' '/tmp/keyspan-softhsm-*'
    do
      clean $files
      fail_next; ask
      fail_next; echo | reader
    done
    ask
    keyspan down > /dev/null
    find /tmp -path '/tmp/keyspan-*softhsm*' -not -name 'keyspan-softhsm-*'`,
  );
  const injected = Array.from({ length: 12 }, () => 'CKR_FUNCTION_FAILED');
  expect(stdout.trim().split('\n')).toEqual(['CKR_OK', ...injected, 'CKR_OK']);
});

test("reservations, an HSM's socket and the group's come back", MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `[ ! -d /run ] || mount -t tmpfs none /run
    keyspan up --detach --hsms 1 --pkcs11-group 0 > /dev/null
    ${CLEAN}
    clean /tmp/keyspan-*-addresses
    clean /tmp/keyspan-*/hsm-*.sock
    socket=$(keyspan status --json | jq -r .endpoints.pkcs11)
    clean $(dirname $socket)
    eventually '[ -S $socket ]'
    keyspan status --json | jq -r .state`,
  );
  expect(stdout).toBe('READY\n');
});

test('a check fails although the files have come back', MANY_STEPS, async (context) => {
  const { stdout } = await onPrivateMachine(
    context,
    `export SOFTHSM2_CONF=$HOME/softhsm2.conf
    mkdir tokens; echo "directories.tokendir = $HOME/tokens" > $SOFTHSM2_CONF
    softhsm2-util --init-token --free --label a --pin 1234 --so-pin 5678 >&2
    export -f eventually
    call='pkcs11-tool --module $KEYSPAN_SOFTHSM_LIBRARY --list-objects > /dev/null'
    check() { keyspan check --softhsm --hsms 1 -- bash -ec "$1" >&2 && echo passed || echo failed; }
    check "$call"
    check "$call"'
      rm $KEYSPAN_SOFTHSM_SOCKET; eventually "[ -S $KEYSPAN_SOFTHSM_SOCKET ]"; touch restored'
    ls restored`,
  );
  expect(stdout).toBe('passed\nfailed\nrestored\n');
});
