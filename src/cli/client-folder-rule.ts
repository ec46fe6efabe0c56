// What each command does while KEYSPAN_CLIENT_DIR names an installation on another machine.
import { KeyspanError } from '../core/errors.js';
import { CLIENT_DIR, findClientFolderPath } from '../core/home-paths.js';
import { withHint } from '../terminal/error-text.js';
import { errorStyle, note } from '../terminal/output.js';

/** These reach that installation. A group stands for all its commands. */
const CLIENTS = [
  'encrypt',
  'decrypt',
  'sign',
  'verify',
  'call',
  'cloudhsm-cli',
  'cloudhsm-client',
  'doctor',
  'pkcs11 doctor',
  'pkcs11 forward',
  'pkcs11 stdio',
];

/** These never reach it: they test against a local installation, or need none. */
const LOCAL = [
  'env',
  'run',
  'check',
  'drill',
  'permissions',
  'report',
  'cluster review',
  'xks check',
  'complete',
  'kit',
  'container',
  'attest',
  'completion',
  'man',
  'version',
  'softhsm',
  'user sign-token',
  'pkcs11 env',
  'pkcs11 config',
  'pkcs11 show',
  'pkcs11 probe',
];

const HINT = `For an installation on this machine, unset ${CLIENT_DIR} or give --home.`;

/**
 * Refuses the operator's commands. They would act on a local installation, while the next
 * `keyspan encrypt` acts on the remote one.
 * @param command its words without `keyspan`, such as `hsm kill`
 * @throws KeyspanError KeyspanUsage
 */
export function applyClientFolderRule(command: string, home: string | undefined): void {
  if (findClientFolderPath(home) === undefined) return;
  const isAmong = (names: readonly string[]): boolean =>
    names.some((name) => `${command} `.startsWith(`${name} `));
  errorStyle.isRemote = isAmong(CLIENTS);
  if (errorStyle.isRemote || isAmong(LOCAL)) return;
  if (command === 'up') {
    note(`Warning: clients use ${CLIENT_DIR} until you unset it, or run eval "$(keyspan env)".`);
    return;
  }
  const message = `keyspan ${command} needs the daemon's machine; ${CLIENT_DIR} is for clients.`;
  const hint = isAmong(['key', 'aws']) ? `\`keyspan call\` sends any KMS request. ${HINT}` : HINT;
  throw withHint(new KeyspanError('KeyspanUsage', message), hint);
}
