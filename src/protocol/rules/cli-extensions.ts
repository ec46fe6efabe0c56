const CONFIGURE = 'Run configure-cli --disable-key-availability-check instead.';

/** What Keyspan's `cloudhsm-cli` accepts beyond AWS's reference, for the rule `cli-option`. */
export const CLI_EXTENSIONS = {
  'availability-option': {
    subject: 'cloudhsm-cli with --disable-key-availability-check',
    advice: CONFIGURE,
  },
  'availability-variable': {
    subject: 'cloudhsm-cli with CLOUDHSM_DISABLE_KEY_AVAILABILITY_CHECK',
    advice: CONFIGURE,
  },
  'import-session': {
    subject: 'key import pem with --session',
    advice: 'Import a token key, and delete it afterwards.',
  },
  'import-share': {
    subject: 'key import pem with --share-crypto-users',
    advice: 'Leave the option out. Every crypto-user can see a public key.',
  },
  'mfa-disable': {
    subject: 'user change-mfa token-sign with --disable',
    advice: 'Use --deregister.',
  },
  'default-data-type': { subject: 'ed25519ph without --data-type', advice: 'Add --data-type raw.' },
  'mixed-hashes': {
    subject: 'cloudhsm-cli with different hashes in --hash-function and --mgf',
    advice: 'Use the same hash in both.',
  },
  'reference-attribute': {
    subject: 'cloudhsm-cli with the filter attr.key-reference',
    advice: 'Use key-reference, as the CloudHSM guide does.',
  },
} as const;

export type CliExtension = keyof typeof CLI_EXTENSIONS;
export const CLI_EXTENSION_NAMES = Object.keys(CLI_EXTENSIONS) as CliExtension[];
