import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import {
  reachesStandardOutput,
  writeOutputFile,
  requireDistinct,
} from '../../terminal/file-target.js';
import { readPolicyFile } from '../files/policy-file.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { DefaultClusterOption } from '../clusters/default-cluster.js';
import { checked, integer } from '../../terminal/option-values.js';
import { EXIT, print, printJson, table, printResult } from '../../terminal/output.js';
import { Passwords } from '../../terminal/passwords.js';

export interface PathOptions extends SharedOptions {
  /** the part of the path before `/kms/xks/v1` */
  readonly prefix?: string;
}

const buildUriPath = ({ prefix = '' }: PathOptions): string => {
  const parts = prefix.split('/').filter((part) => part !== '');
  return ['', ...parts, 'kms', 'xks', 'v1'].join('/');
};

const PREFIX = '--prefix <path>';
const prefixText = 'the URI path prefix, such as /team-a; none by default';

export function define(program: Command): void {
  const xks = program.add('xks', 'external key stores of AWS KMS');
  addCheck(xks);
  const credential = xks.add(
    'credential',
    'credentials with which AWS KMS uses the keys of a crypto-user (needs `up --xks-port`)',
  );
  credential
    .add('create', 'print a new credential in the JSON format that the AWS console accepts')
    .option('-o, --out <file>', 'write it to a file that only you can read')
    .option(PREFIX, prefixText)
    .addOption(new DefaultClusterOption("the crypto-user's cluster"))
    .option(
      '--user <name>',
      'the crypto-user whose keys the credential gives access to; ' +
        'by default the one that `up` created',
    )
    .option(
      '--password-file <file>',
      "file whose first line is the user's password; prompted for by default",
    )
    .option(
      '--policy <file>',
      'JSON policy that says which requests are allowed (docs/guides/external-key-stores.md)',
    )
    .handle(createCredential);
  credential.add('list', 'list the credentials, without their secrets').handle(listCredentials);
  credential
    .add('delete', 'delete a credential, effective immediately')
    .argument('<id>', 'its access key id')
    .handle(deleteCredential);
  xks
    .add(
      'policy',
      "set which requests Keyspan's XKS proxy allows for a URI path prefix; " +
        'omit the file to allow all',
    )
    .argument('[file]', 'a policy in JSON (docs/guides/external-key-stores.md)')
    .option(PREFIX, prefixText)
    .handle(setPolicy);
}

const keyId = checked((id) => /^[\w.-]{1,128}$/.test(id), 'up to 128 letters, digits and . _ -');

function addCheck(xks: Command): void {
  xks
    .add('check', 'check any XKS proxy; exit code 1 if it violates the specification')
    .argument('<url>', 'https://HOST or https://HOST:PORT')
    .requiredOption(
      '--credential <file>',
      'credential file in the JSON format that the AWS console accepts',
    )
    .requiredOption('--key <id>', 'an external key that may encrypt and decrypt test data', keyId)
    .option('--region <name>', 'the region used to sign requests; us-east-1 by default')
    .option('--ca <file>', "PEM file with the CA of the proxy's certificate")
    .option(
      '--certificate <file>',
      'PEM file with a client certificate (AWS KMS no longer presents one)',
    )
    .option('--private-key <file>', "PEM file with the client certificate's private key")
    .option('--principal <arn>', "a caller that the proxy's authorization allows")
    .option('--kms-key <arn>', "a KMS key that the proxy's authorization allows")
    .option(
      '--save <file>',
      "save this run's ciphertexts and IVs, so that a later run can --verify them",
    )
    .option(
      '--verify <file>',
      'decrypt the ciphertexts of an earlier --save, for example after a restart or a rotation',
    )
    .option('--other-key <id>', 'a second key, to test that the proxy keeps the two apart', keyId)
    .option('--disabled-key <id>', 'a key that is disabled', keyId)
    .option('--unusable-key <id>', 'a key whose `keyUsage` lacks ENCRYPT or DECRYPT', keyId)
    .option('--other-credential <file>', 'a second credential for the same URI path prefix')
    .option(
      '--other-certificate <file>',
      'PEM file with a client certificate and its key; the proxy must refuse this certificate',
    )
    .option('--denied-principal <arn>', "a caller that the proxy's authorization denies")
    .option(
      '--all',
      'list every clause of the specification that was checked (the default if output is piped)',
    )
    .option('--strict', 'also fail if a clause that applies to the proxy was skipped')
    .option('--report <file>', 'write the report as JSON')
    .option('--junit <file>', "write the report in JUnit's XML format")
    .option(
      '--rate <n>',
      'requests per second while measuring latency; 50 by default',
      integer(1, 5_000),
    )
    .option('--seconds <n>', 'how long to measure latency; 2 by default', integer(1, 60))
    .handleLazily(async () => (await import('./check.js')).checkXksProxy);
}

/** Prints a new credential, or writes it to a file. */
async function createCredential(
  options: PathOptions & {
    readonly out?: string;
    readonly cluster?: string;
    readonly user?: string;
    readonly passwordFile?: string;
    readonly policy?: string;
  },
): Promise<number> {
  const { user: name, out } = options;
  requireDistinct([out], [options.passwordFile ?? '/dev/stdin']);
  using passwords = new Passwords();
  const user =
    name === undefined
      ? undefined
      : { name, password: await passwords.read(name, options.passwordFile) };
  const policy = options.policy === undefined ? undefined : readPolicyFile(options.policy);
  const home = findHome(options.home);
  const params = { path: buildUriPath(options), cluster: options.cluster, user, policy };
  const made = await callOperator(home, 'XksCredentialCreate', params);
  if (out === undefined || reachesStandardOutput(out)) {
    printJson(made);
    return EXIT.ok;
  }
  const { AccessKeyId: accessKeyId } = made.XksProxyAuthenticationCredential;
  try {
    writeOutputFile(out, `${JSON.stringify(made, null, 2)}\n`, { isPrivate: true });
  } catch (error) {
    // delete the credential, because its secret could not be saved
    await callOperator(home, 'XksCredentialDelete', { accessKeyId });
    throw error;
  }
  const text = line`${accessKeyId} was written to ${out}.`;
  return printResult(options, { accessKeyId, file: out }, text);
}

async function listCredentials(options: SharedOptions): Promise<number> {
  const { tenants } = await callOperator(findHome(options.home), 'XksCredentialList');
  if (options.json) {
    printJson(tenants);
    return EXIT.ok;
  }
  const rows = tenants.flatMap(({ path, user, cluster, policy, credentials }) =>
    credentials.map(({ accessKeyId, created }) => [
      accessKeyId,
      path,
      cluster === undefined ? user : `${user}@${cluster}`,
      policy === undefined ? 'all' : 'policy',
      created,
    ]),
  );
  print(table(['CREDENTIAL', 'PATH', 'USER', 'ALLOWED', 'CREATED'], rows));
  return EXIT.ok;
}

async function deleteCredential(options: SharedOptions & { readonly id: string }): Promise<number> {
  const { id: accessKeyId } = options;
  const deleted = await callOperator(findHome(options.home), 'XksCredentialDelete', {
    accessKeyId,
  });
  return printResult(options, deleted, line`${accessKeyId} was deleted.`);
}

/** Replaces the policy of a path, or removes it. */
async function setPolicy(
  options: PathOptions & { readonly file?: string | undefined },
): Promise<number> {
  const { file } = options;
  const policy = file === undefined ? undefined : readPolicyFile(file);
  const set = await callOperator(findHome(options.home), 'XksPolicySet', {
    path: buildUriPath(options),
    policy,
  });
  if (options.json) printJson(set);
  else if (policy === undefined) print(line`${set.path} allows every request.`);
  else print(line`${set.path} allows what the policy allows.`);
  return EXIT.ok;
}
