import { Option, type Command } from 'commander';
import { HASH_NAMES } from '../../../core/cryptography/hashes.js';
import { SIGN_MECHANISMS } from '../../../protocol/hsm/mechanisms.js';
import { sign, verify } from './crypto-handlers.js';
import {
  withApproval,
  choiceOption,
  group,
  clusterCommand,
  withAvailabilityCheck,
  type Tree,
} from '../tree.js';

/** `crypto ...` */
export function addCrypto(program: Command, { context, run }: Tree): void {
  const crypto = group(program, 'crypto', 'sign and verify');
  const signs = group(crypto, 'sign', 'sign with a private key');
  const verifies = group(crypto, 'verify', 'verify with a public key');
  for (const name of SIGN_MECHANISMS) {
    withApproval(signing(clusterCommand(signs, name, `with ${name}`), name)).action(
      (options: Parameters<typeof sign>[2]) => run(options, () => sign(context, name, options)),
    );
    signing(clusterCommand(verifies, name, `with ${name}`), name)
      .option('--signature <base64>', 'the signature')
      .option('--signature-path <file>', 'file with the signature')
      .action((options: Parameters<typeof verify>[2]) =>
        run(options, () => verify(context, name, options)),
      );
  }
}

function signing(command: Command, name: string): Command {
  withAvailabilityCheck(command)
    .requiredOption('--key-filter <filter...>', 'the key: key-reference=0x... or attr.NAME=VALUE')
    .option('--data <base64>', 'the data')
    .option('--data-path <file>', 'file with the data');
  // Ed25519 signs data without a hash
  if (name === 'ed25519') return command;
  if (name === 'ml-dsa') return mlDsaSigning(command);
  const hashes = name === 'ed25519ph' ? ['sha512'] : HASH_NAMES;
  command
    .addOption(choiceOption('--hash-function <hash>', 'hash function', hashes))
    .addOption(
      new Option('--data-type <type>', 'whether the data is raw (default) or a digest').choices([
        'raw',
        'digest',
      ]),
    );
  if (name !== 'rsa-pkcs-pss') return command;
  return command
    .requiredOption('--mgf <mgf>', 'mgf1- followed by the same hash')
    .requiredOption('--salt-length <bytes>', 'length of the salt');
}

/** Unlike the other mechanisms, ML-DSA requires `--data-type`. */
const mlDsaSigning = (command: Command): Command =>
  command
    .addOption(choiceOption('--hash-function <hash>', 'hash function', ['shake256']))
    .addOption(
      choiceOption(
        '--data-type <type>',
        'whether the data is raw or the message representative μ (64 bytes)',
        ['raw', 'external-mu'],
      ),
    );
