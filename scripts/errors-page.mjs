// Writes docs/reference/errors.md from the table of errors: node scripts/errors-page.mjs, after a
// build.
import { writeFileSync } from 'node:fs';
import { EC2_ERRORS } from '../dist/core/errors/ec2.js';
import { ERRORS } from '../dist/core/errors.js';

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

const FAMILIES = [
  {
    title: 'Returned by the service',
    text: `These have the same names as on AWS. IAM and STS
shorten some (AccessDenied, ValidationError). Clients get them as
\`{"id", "error": {"code", "message"}}\`, as the client library's \`ServiceError\`, or on the
command line's standard error with exit code 254.

The client library retries \`ThrottlingException\`, \`KeyUnavailableException\`,
\`DependencyTimeoutException\` and \`KMSInternalException\` until the request's deadline.`,
    owns: isAwsError,
  },
  {
    title: 'Returned by EC2',
    text: `EC2 also uses \`InvalidParameterValue\`, and has its own names for the errors that all
services share: \`AuthFailure\`, \`InvalidAction\`, \`InternalError\` and
\`RequestLimitExceeded\`.`,
    owns: (code) => code in EC2_ERRORS,
  },
  {
    title: 'Installation errors',
    text: `These come from the daemon's tools, the client library and the command line. The
command line exits with 255 for \`KeyspanConnection\`, \`KeyspanNotRunning\` and
\`KeyspanDeadlineExceeded\`, with 252 for \`KeyspanUsage\`, and otherwise with 1 (254 if the
daemon refused).`,
    owns: (code) => code.startsWith('Keyspan'),
  },
  {
    title: 'Store errors',
    text: 'These appear in logs, and when `keyspan up` cannot use a home.',
    owns: (code) => code.startsWith('Store'),
  },
  {
    title: 'Vault errors',
    text: `A vault is the cluster that holds KMS keys. Callers of KMS get an AWS error
instead. HSM users (\`client.session\`, \`cloudhsm-cli\`) get \`VaultBusy\`,
\`VaultNotDurable\`, \`VaultTimeout\` and \`VaultUnavailable\` unchanged; the client library
retries all but \`VaultNotDurable\`.`,
    owns: (code) => code.startsWith('Vault'),
  },
  {
    title: 'HSM errors',
    text: `HSM users get these codes, or \`KeyspanRefused\` if the HSMs answered differently.
Callers of KMS get an AWS error instead.`,
    owns: (code) => code.startsWith('Hsm'),
  },
];

const families = FAMILIES.map(({ title, text, owns }) => {
  const rows = Object.entries(ERRORS).filter(([code]) => owns(code));
  const lines = rows.map(([code, message]) => `| \`${code}\` | ${message} |`);
  return `## ${title}\n\n${text}\n\n| code | meaning |\n|---|---|\n${lines.join('\n')}\n`;
});

const orphans = Object.keys(ERRORS).filter((code) => !FAMILIES.some(({ owns }) => owns(code)));
if (orphans.length > 0) throw new Error(`no error family covers ${orphans.join(', ')}`);

const head = `# Errors

Every error has a stable code: compare codes, not messages.
[S3](../guides/s3.md) returns AWS's codes,
which are not repeated here.

## Common mistakes

A message that is AWS's own stays as it is. The next step is then on standard error, or in the
audit record, which \`keyspan audit tail --errors\` shows.

| mistake | where the next step is |
|---|---|
| no \`--cluster\` or \`--cluster-id\`, while another cluster exists | standard error |
| a file's name without \`file://\` | the audit record; \`keyspan aws\` also warns |
| a policy that is not JSON, or an alias without \`alias/\` | the audit record |
| a bad date, number or address in a policy | the message, with the statement and the format |
| a cluster's certificate and its trust anchor swapped | the message |
| connecting a \`FAILED\` key store | the message |
| a key store's id without its \`Origin\` | the message |
| mutual TLS enforced under a connected key store | standard error, then each call's audit record |
| a PIN without \`user:\` | the audit record, or the message of \`cloudhsm-cli\` or OpenSSL |
| \`%%HSM_IP_ADDRESS%%\`, or \`~\` in a path of AWS's client | standard error, and its log |
| a client certificate and its key swapped | the message; the configure tools also warn |

<!-- generated from src/core/errors.ts: node scripts/errors-page.mjs -->
`;
writeFileSync(
  new URL('../docs/reference/errors.md', import.meta.url),
  [head, ...families].join('\n'),
);
