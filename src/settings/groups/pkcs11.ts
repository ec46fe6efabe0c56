import { LIMITS } from '../../core/limits.js';
import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

export const PKCS11_SETTINGS = {
  // PKCS #11
  pkcs11Profile: {
    type: types.choice('pkcs11', 'cloudhsm', 'softhsm'),
    default: 'pkcs11',
    flag: '--pkcs11-profile <name>',
    help: "make the module act like a standard token (default), CloudHSM's library or SoftHSM2",
  },
  /** The programs keep [their own token directories](docs/guides/switch-from-softhsm.md). */
  softhsm: {
    type: types.boolean,
    default: false,
    flag: '--softhsm',
    help: 'watch the PKCS #11 calls of programs that load SoftHSM2 (Linux only)',
  },
  /** Keyspan then does not [watch SoftHSM2](docs/guides/switch-from-softhsm.md). */
  module: {
    type: types.path,
    flag: '--module <path>',
    help: 'watch the calls of programs that load the PKCS #11 library at this path (Linux only)',
  },
  /** Keyspan installs [its own version of the client](docs/guides/cloudhsm-client.md). */
  cloudhsm: {
    type: types.boolean,
    default: false,
    flag: '--cloudhsm',
    help: "for programs that load AWS's CloudHSM client: PKCS #11, JCE, OpenSSL or cloudhsm-cli",
  },
  /** Every call then passes through the daemon, which is slower. */
  recordCalls: {
    type: types.boolean,
    default: false,
    flag: '--record-calls',
    help: 'record every PKCS #11 call, as input for keyspan report',
  },
  /**
   * The HSM user to log in as when a PIN contains only a password. The default is the crypto user
   * that `keyspan up` created.
   */
  pkcs11User: { type: types.string(LIMITS.hsm_user_name_max_chars), variable: 'KEYSPAN_P11_USER' },
  pkcs11Group: {
    type: types.group,
    flag: '--pkcs11-group <name>',
    help: 'let the members of a group use the PKCS #11 socket',
  },
  pkcs11Port: {
    type: types.port,
    flag: '--pkcs11-port <port>',
    help: 'serve PKCS #11 over TCP, for applications in other containers; 0 is any free port',
  },
  /**
   * The secret for clients of `pkcs11Port`. It is required if other machines can reach the port and
   * `auth` is `verify`.
   */
  pkcs11Secret: {
    type: types.matching(
      (secret) => /^[!-~]+$/.test(secret) && secret.length <= LIMITS.p11_port_secret_max_chars,
      `1 to ${LIMITS.p11_port_secret_max_chars} visible characters`,
    ),
    secret: true,
  },
} as const satisfies Record<string, Setting>;
