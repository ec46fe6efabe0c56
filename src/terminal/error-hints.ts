// What to do about an error, by its detail or else by its code.
import type { ErrorDetail, UnavailableCause } from '../core/errors/detail.js';
import { referToTroubleshooting } from '../core/troubleshooting.js';
import { DROPPING_NO_CLUSTER } from '../core/recovery/default-cluster-advice.js';

const SEE_STATUS = 'Check `keyspan status`.';
const SEE_NEXT_STEP = '`keyspan status` shows its next step.';
const SEE_KEY_STORE = '`keyspan status` and `keyspan audit tail` show why.';
const SEE_LOGS = '`keyspan logs` shows the failure.';
const NAME_REGION = 'For a key in another region, give its ARN or --region.';
const SEE_MACHINES = '`keyspan status` shows the machines and their leader.';

const BY_UNAVAILABLE_CAUSE: Readonly<Record<UnavailableCause, string>> = {
  'disk-full': "Free some space or quota on the disk that holds Keyspan's home, and try again.",
  'disk-error':
    "Check the quota, the free space and the health of the disk that holds Keyspan's home.",
  'home-changed': '`keyspan status` says what to do.',
  'store-failed': SEE_LOGS,
  'store-unreachable': 'Check that the daemon and, if it uses one, its etcd cluster are running.',
  'too-large': 'Repeating the command will not help.',
  'hsm-failed': `${SEE_LOGS} \`keyspan cluster check\` looks for damage.`,
  'hsm-slow': 'Send fewer requests at once, or try again later.',
  'connection-lost': '`keyspan logs` shows why the HSM stopped.',
  'login-refused': '`keyspan user list` shows whether the user is locked or was deleted.',
  'user-outdated': 'Start an HSM that has the change, or repeat the change to the user.',
  'key-not-on-active-hsm': 'Start all HSMs. `keyspan cluster check` then shows if the key is lost.',
  'token-lost':
    '`keyspan cluster check` shows whether a backup has them, and ' +
    '`keyspan cluster recover-lost` brings them back.',
  'writes-limited': 'Try again once `keyspan cluster list` shows the cluster as ACTIVE.',
  'cluster-changed': 'Repeat the command.',
  'last-hsm-leaving': 'Add an HSM once the deletion has finished.',
  'cluster-gone': '`keyspan cluster list` shows the clusters.',
  'key-store-disconnected': '`keyspan key-store connect STORE` connects it.',
  'cut-off': "Use another machine, or restore this machine's connection to etcd.",
  'no-leader': SEE_MACHINES,
  'leader-lost': `Check whether the change was made before you repeat it. ${SEE_MACHINES}`,
  unexpected: SEE_LOGS,
};

const BY_KIND: Partial<Record<ErrorDetail['kind'], string>> = {
  'foreign-installation':
    'The client folder may belong to another installation, or to one that has since been deleted ' +
    "and created again. Issue a new folder on the daemon's machine.",
  'kms-only':
    'If this client needs more than KMS, `keyspan cert issue` can give it a folder without the ' +
    'limit. Such a client can lock HSM users.',
  'unknown-alias': `\`keyspan key list\` shows the aliases of all regions. ${NAME_REGION}`,
  'key-store-outage': SEE_KEY_STORE,
  'pending-deletion': '`keyspan key delete KEY --cancel` keeps the key.',
  'reason-in-audit': '`keyspan audit tail --errors` shows why.',
  'alias-not-allowed': "Use the key's id, which `keyspan key list` shows.",
  'unknown-hsm': '`keyspan hsm list` shows the HSMs.',
  'unknown-cluster': '`keyspan cluster list` shows the clusters.',
  'seed-needs-cluster':
    'Remove the keys from the seed, or start without --no-cluster. ' + DROPPING_NO_CLUSTER,
  'no-default-cluster': 'Name a cluster with --cluster; `keyspan cluster list` shows them.',
  'cluster-state': SEE_NEXT_STEP,
  'too-few-hsms':
    '`keyspan status` shows how to bring HSMs back. If all are ACTIVE, see `keyspan logs`.',
  'stopped-service': 'Start its service with systemctl, or select another home with --home.',
  'not-keyspan':
    "Check the address in the client folder's installation.json, and what listens there.",
  timeout: `${SEE_STATUS} ${referToTroubleshooting('A slow start')}`,
};

const BY_CODE: readonly (readonly [RegExp, string])[] = [
  [/^KeyspanNotRunning/, 'Start it with `keyspan up -d`, or select another home with --home.'],
  [
    /^\w*AccessDenied/,
    '`keyspan audit tail --denied` shows why, and what would allow it. ' +
      referToTroubleshooting('AccessDenied'),
  ],
  [/^NotFoundException/, `\`keyspan key list\` shows the keys. ${NAME_REGION}`],
  [/^AlreadyExistsException/, 'Choose another name; `keyspan key list` shows the aliases in use.'],
  [/^DisabledException/, 'Enable it with `keyspan key enable KEY`.'],
  [/^(?:KMSInvalidState|InvalidKeyUsage)/, '`keyspan key show KEY` shows its state and usage.'],
  [/^(?:InvalidCiphertext|IncorrectKey)/, '`keyspan audit tail` shows what is wrong with it.'],
  [
    /^KMSInvalidSignature/,
    'Check that the file, the key and --algorithm are the ones that signed.',
  ],
  [/^HsmMtlsRequired/, 'Use the cloudhsm-cli of `keyspan cloudhsm-client`, with a certificate.'],
  [
    /^CloudHsmClusterInvalidConfiguration/,
    'If the cluster has too few HSMs, add one with `keyspan hsm add --cluster ID`.',
  ],
  [/^CloudHsmInvalidRequest/, SEE_NEXT_STEP],
  [/^(?:KeyspanConnection|KeyspanDeadline|Dependency|KeyUnavail)/, SEE_STATUS],
  [/^(?:InternalFailure|KMSInternal)/, 'Check `keyspan logs`; KEYSPAN_DEBUG=1 adds a stack trace.'],
];

/** @returns undefined if only general advice applies */
export function chooseHint(code: string, detail: ErrorDetail | undefined): string | undefined {
  const specific = detail && findSpecificHint(code, detail);
  return specific ?? BY_CODE.find(([pattern]) => pattern.test(code))?.[1];
}

function findSpecificHint(code: string, detail: ErrorDetail): string | undefined {
  switch (detail.kind) {
    case 'client-certificate':
      return detail.isWithdrawn
        ? '`keyspan cert issue --principal ARN --out DIR` issues another. ' +
            'Add --kms-only if the client needs only KMS.'
        : undefined;
    case 'unusable-key':
      return detail.scope === 'key-store' ? SEE_KEY_STORE : undefined;
    case 'unavailable':
      return BY_UNAVAILABLE_CAUSE[detail.cause];
    case 'proxy-failure':
      return detail.isUnreachable && code === 'KMSInvalidStateException'
        ? SEE_KEY_STORE
        : undefined;
    case 'timeout':
      return code === 'CloudHsmInvalidRequestException' ? undefined : BY_KIND.timeout;
    default:
      return BY_KIND[detail.kind];
  }
}
