// Usage: errors-page.mjs FILE, after a build. scripts/generate-pages runs it.
// Writes the page of errors from their table.
import { writeFileSync } from 'node:fs';
import { EC2_ERRORS } from '../../dist/core/errors/ec2.js';
import { ERRORS } from '../../dist/core/errors.js';

/** IAM and STS error codes that do not end in "Exception". */
const QUERY = [
  'DeleteConflict',
  'EntityAlreadyExists',
  'InvalidInput',
  'InvalidParameterValue',
  'NoSuchEntity',
  'PackedPolicyTooLarge',
  'PolicyNotAttachable',
  'UnmodifiableEntity',
];
const isAwsError = (code) =>
  code.endsWith('Exception') || code === 'InternalFailure' || QUERY.includes(code);

function formatTable(codes) {
  const rows = codes.map((code) => `| \`${code}\` | ${ERRORS[code]} |\n`);
  return `| code | meaning |\n|---|---|\n${rows.join('')}`;
}

const FAMILIES = [
  {
    title: 'Returned by the service',
    text: `The errors of AWS's APIs have the same codes and meanings as on AWS.
The client library throws each as a \`ServiceError\`. The \`keyspan\` command exits with code 254.

The client library retries \`ThrottlingException\`, \`KeyUnavailableException\`,
\`DependencyTimeoutException\` and \`KMSInternalException\` until the request's deadline.`,
    owns: (code) => isAwsError(code) || code in EC2_ERRORS,
    isListed: false,
  },
  {
    title: 'Installation errors',
    text: `These errors come from the daemon, the client library and the \`keyspan\` command. The
command's exit code is:

- 255 for \`KeyspanConnection\`, \`KeyspanNotRunning\` and \`KeyspanDeadlineExceeded\`
- 252 for \`KeyspanUsage\`
- 254 for any other error that the daemon returns
- 1 in all other cases`,
    owns: (code) => code.startsWith('Keyspan'),
  },
  {
    title: 'Store errors',
    text: `These errors come from Keyspan's database, the *store*. You see them in logs, or when
\`keyspan up\` cannot open the installation's data.`,
    owns: (code) => code.startsWith('Store'),
  },
  {
    title: 'Vault errors',
    text: `These errors come from a cluster as a whole. KMS converts them to AWS errors, but you can
see some of them when you work as an HSM user, in the client library or in \`cloudhsm-cli\`.
The client library retries \`VaultBusy\`, \`VaultTimeout\` and \`VaultUnavailable\`.`,
    owns: (code) => code.startsWith('Vault'),
  },
  {
    title: 'HSM errors',
    text: `You get these codes when you work as an HSM user. If a change succeeds on some HSMs
and fails on others, you get \`KeyspanRefused\` instead. The client library retries \`HsmBusy\`,
unless it stands for [a limit that waiting does not lift](limits.md#clusters).`,
    owns: (code) => code.startsWith('Hsm'),
  },
];

const families = FAMILIES.map(({ title, text, owns, isListed = true }) => {
  const table = isListed ? `\n${formatTable(Object.keys(ERRORS).filter(owns))}` : '';
  return `## ${title}\n\n${text}\n${table}`;
});

const orphans = Object.keys(ERRORS).filter((code) => !FAMILIES.some(({ owns }) => owns(code)));
if (orphans.length > 0) throw new Error(`no error family covers ${orphans.join(', ')}`);

const head = `# Errors

Every error has a stable code, so compare codes and not messages.

## Common mistakes

Keyspan returns the same error messages as AWS, and some of them do not explain the cause. Run
\`keyspan audit tail --errors\` to see the cause of the following mistakes:

- a file name passed to the AWS CLI without \`file://\`
- a policy that is not JSON
- an alias without \`alias/\`
- an alias's ARN as the \`Resource\` of a policy that is meant to allow the use of its key
- an RSA ciphertext that is decrypted without \`KeyId\` and \`EncryptionAlgorithm\`
- a PIN that is only a password, instead of \`user:password\`, with the library of \`--cloudhsm\`.
  Keyspan's own module [accepts such a PIN](../guides/pkcs11.md#load-the-module) for one user, in
  the profiles \`pkcs11\` and \`cloudhsm\`
- enforcing mutual TLS on a cluster while a key store is connected to it

<!-- generated from src/core/errors.ts by scripts/generate-pages -->
`;
writeFileSync(process.argv[2], [head, ...families].join('\n'));
