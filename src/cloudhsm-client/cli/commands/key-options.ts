import type { Command } from 'commander';
import { HASH_NAMES } from '../../../core/cryptography/hashes.js';
import { ML_DSA_SETS, nameSet } from '../../../core/cryptography/post-quantum.js';
import { UNWRAP_KINDS, WRAP_MECHANISMS } from '../../../protocol/hsm/mechanisms.js';
import { unwrap, wrap } from './crypto-handlers.js';
import {
  FILE_ENCODINGS,
  deleteKey,
  generateEc,
  generateFile,
  generateMlDsa,
  generateRsa,
  generateSymmetric,
  importPem,
  listKeys,
  replicateKey,
  setAttribute,
  shareKey,
  type OneKeyOptions,
} from './key-handlers.js';
import {
  withApproval,
  choiceOption,
  group,
  clusterCommand,
  withKeyFilter,
  withAvailabilityCheck,
  type Tree,
} from '../tree.js';

/** `key ...` */
export function addKeys(program: Command, tree: Tree): void {
  const { context, run } = tree;
  const key = group(program, 'key', 'manage keys');
  withAvailabilityCheck(
    clusterCommand(key, 'list', 'list your keys, keys shared with you, and all public keys'),
  )
    .option('--filter <filter...>', 'key-reference=0x..., attr.NAME=VALUE; keys must match all')
    .option('--max-items <number>', 'maximum number of keys; 10 by default')
    .option('--starting-token <token>', 'the next_token of the previous page')
    .option('-v, --verbose', 'include all attributes')
    .action((options: Parameters<typeof listKeys>[1]) =>
      run(options, () => listKeys(context, options)),
    );
  addGeneration(key, tree);
  addImport(key, tree);
  addChanges(key, tree);
  addWrap(key, tree);
  withKeyFilter(
    key.command('replicate').description('copy a key to a cluster with the same backup history'),
  )
    .requiredOption('--source-cluster-id <id>', 'cluster of the key')
    .requiredOption('--destination-cluster-id <id>', 'cluster to copy it to')
    .action((options: Parameters<typeof replicateKey>[1]) =>
      run({ clusterId: options.sourceClusterId }, () => replicateKey(context, options)),
    );
}

/** Options of all commands that create keys. */
const withKeyCreation = (command: Command): Command =>
  withAvailabilityCheck(command)
    .option('--session', 'create a session key, which exists on one HSM until logout')
    .option('--share-crypto-users <names...>', 'crypto-users to share it with');

const attributes = ['--attributes <attributes...>', 'NAME=VALUE'] as const;

const quorumValues = (command: Command, of = ''): Command =>
  command
    .option(`--manage-${of}key-quorum-value <number>`, 'approvals needed to change the key')
    .option(`--use-${of}key-quorum-value <number>`, 'approvals needed to use it');

function addGeneration(key: Command, { context, run }: Tree): void {
  const symmetric = group(key, 'generate-symmetric', 'generate a secret key');
  for (const type of ['aes', 'generic-secret'] as const) {
    quorumValues(withKeyCreation(clusterCommand(symmetric, type, `generate a key of type ${type}`)))
      .requiredOption('--label <label>', 'label of the key')
      .requiredOption('--key-length-bytes <number>', 'length of the key')
      .option(...attributes)
      .action((options: Parameters<typeof generateSymmetric>[2]) =>
        run(options, () => generateSymmetric(context, type, options)),
      );
  }
  const pairs = group(key, 'generate-asymmetric-pair', 'generate a key pair');
  const pair = (name: string, description: string): Command =>
    quorumValues(withKeyCreation(clusterCommand(pairs, name, description)), 'private-')
      .requiredOption('--public-label <label>', 'label of the public key')
      .requiredOption('--private-label <label>', 'label of the private key')
      .option('--public-attributes <attributes...>', 'NAME=VALUE')
      .option('--private-attributes <attributes...>', 'NAME=VALUE');
  pair('rsa', 'generate an RSA key pair')
    .requiredOption('--modulus-size-bits <number>', '2,048 to 4,096, a multiple of 256')
    .requiredOption('--public-exponent <number>', 'an odd number, at least 65,537')
    .action((options: Parameters<typeof generateRsa>[1]) =>
      run(options, () => generateRsa(context, options)),
    );
  pair('ec', 'generate an EC or Ed25519 key pair')
    .requiredOption('--curve <curve>', 'name of the curve')
    .action((options: Parameters<typeof generateEc>[1]) =>
      run(options, () => generateEc(context, options)),
    );
  const algorithms = ML_DSA_SETS.map(nameSet);
  pair('ml-dsa', 'generate an ML-DSA key pair')
    .addOption(
      choiceOption('--mldsa-algorithm <algorithm>', 'the ML-DSA parameter set', algorithms),
    )
    .action((options: Parameters<typeof generateMlDsa>[1]) =>
      run(options, () => generateMlDsa(context, options)),
    );
}

function addImport(key: Command, { context, run }: Tree): void {
  const imports = group(key, 'import', 'import a key');
  withKeyCreation(clusterCommand(imports, 'pem', 'import a public key in PEM'))
    .requiredOption('--path <file>', 'PEM file')
    .requiredOption('--label <label>', 'label of the key')
    .addOption(
      choiceOption('--key-type-class <class>', 'type of the key', ['ec-public', 'rsa-public']),
    )
    .option(...attributes)
    .action((options: Parameters<typeof importPem>[1]) =>
      run(options, () => importPem(context, options)),
    );
  withKeyFilter(
    clusterCommand(
      key,
      'generate-file',
      'write a public key, or a reference to a private key, to a file',
    ),
  )
    .addOption(choiceOption('--encoding <encoding>', 'format of the file', FILE_ENCODINGS))
    .requiredOption('--path <file>', 'output file')
    .action((options: Parameters<typeof generateFile>[1]) =>
      run(options, () => generateFile(context, options)),
    );
}

function addChanges(key: Command, { context, run }: Tree): void {
  withKeyFilter(clusterCommand(key, 'delete', 'delete a key on every HSM (owner only)')).action(
    (options: OneKeyOptions) => run(options, () => deleteKey(context, options)),
  );
  withApproval(
    withKeyFilter(clusterCommand(key, 'set-attribute', 'change an attribute (owner only)')),
  )
    .requiredOption('--name <attribute>', 'name of the attribute')
    .requiredOption('--value <value>', 'its new value')
    .action((options: Parameters<typeof setAttribute>[1]) =>
      run(options, () => setAttribute(context, options)),
    );
  for (const [name, action] of [
    ['share', 'KeyShare'],
    ['unshare', 'KeyUnshare'],
  ] as const) {
    withApproval(
      withKeyFilter(
        clusterCommand(
          key,
          name,
          name === 'share'
            ? 'let another crypto-user use a key (owner only)'
            : 'stop sharing a key (owner only)',
        ),
      ),
    )
      .requiredOption('--username <name>', 'name of the other user')
      .addOption(choiceOption('--role <role>', 'role of the other user', ['crypto-user']))
      .action((options: Parameters<typeof shareKey>[2]) =>
        run(options, () => shareKey(context, action, options)),
      );
  }
}

/** Adds the options that the mechanism needs. */
function mechanism(command: Command, name: string, unwraps: boolean): Command {
  if (name.endsWith('aes-gcm')) {
    command
      .requiredOption('--tag-length-bits <number>', 'length of the tag')
      .option('--aad <hex>', 'additional authenticated data in hex, prefixed with 0x');
    if (unwraps && name === 'aes-gcm') {
      command.requiredOption(
        '--iv <hex>',
        'the IV returned by key wrap, in hex and prefixed with 0x',
      );
    }
  }
  if (name === 'rsa-aes' || name === 'rsa-oaep') {
    command
      .requiredOption('--hash-function <hash>', `hash of OAEP: ${HASH_NAMES.join(', ')}`)
      .requiredOption('--mgf <mgf>', 'mgf1- followed by a hash');
  }
  return command;
}

function addWrap(key: Command, { context, run }: Tree): void {
  const wraps = group(key, 'wrap', 'export a key, wrapped with another');
  const unwraps = group(key, 'unwrap', 'import a wrapped key');
  for (const name of WRAP_MECHANISMS) {
    mechanism(withAvailabilityCheck(clusterCommand(wraps, name, `with ${name}`)), name, false)
      .requiredOption('--payload-filter <filter...>', 'the key to export')
      .requiredOption('--wrapping-filter <filter...>', 'the wrapping key')
      .option('--path <file>', 'output file; by default the wrapped key is printed')
      .option('--payload-approval <file>', 'token file with the approvals for the exported key')
      .option('--wrapping-approval <file>', 'token file with the approvals for the wrapping key')
      .action((options: Parameters<typeof wrap>[2]) =>
        run(options, () => wrap(context, name, options)),
      );
    const command = withApproval(
      quorumValues(withKeyCreation(clusterCommand(unwraps, name, `with ${name}`))),
    );
    mechanism(command, name, true)
      .requiredOption('--filter <filter...>', 'the wrapping key')
      .requiredOption('--label <label>', 'label of the key')
      .addOption(choiceOption('--key-type-class <class>', 'type of the key', UNWRAP_KINDS))
      .option('--data <base64>', 'the wrapped key')
      .option('--data-path <file>', 'file with the wrapped key')
      .option(...attributes)
      .action((options: Parameters<typeof unwrap>[2]) =>
        run(options, () => unwrap(context, name, options)),
      );
  }
}
