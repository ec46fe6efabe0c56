import { Option, type Command } from 'commander';
import { SIGNING_ALGORITHMS } from '../../protocol/aws/kms-fields.js';
import type { SignOptions, VerifyOptions } from '../kms/sign.js';
import { entryOption, keyOption, withCaller, type Act } from '../shared-options.js';

const DEFAULTS = `
The algorithm follows from the key: RSASSA_PSS_SHA_256 for RSA, else the key's own. An Ed25519 key
signs files of up to 4096 bytes with ED25519_SHA_512, and longer ones with ED25519_PH_SHA_512, whose
message is the file's SHA-512 digest.`;

/** `keyspan sign` and `keyspan verify` */
export function addSignatures(program: Command, act: Act): void {
  withCaller(program.command('sign'))
    .description('sign a file of any size with a KMS key')
    .argument('<file>', 'file to sign; - is standard input')
    .addOption(keyOption().makeOptionMandatory())
    .option('-o, --out <file>', 'file for the signature; by default standard output')
    .addOption(algorithm())
    .addOption(entryOption())
    .addHelpText('after', DEFAULTS)
    .action(async (file: string, _: unknown, command: Command) => {
      const { sign } = await import('../kms/sign.js');
      await act(() => sign({ ...command.optsWithGlobals<SignOptions>(), file }));
    });
  withCaller(program.command('verify'))
    .description('verify the signature of a file; exit code 254 if it is invalid')
    .argument('<file>', 'signed file; - is standard input')
    .requiredOption('--signature <file>', 'file with the signature')
    .addOption(keyOption().makeOptionMandatory())
    .addOption(algorithm())
    .addOption(entryOption())
    .addHelpText('after', DEFAULTS)
    .action(async (file: string, _: unknown, command: Command) => {
      const { verify } = await import('../kms/sign.js');
      await act(() => verify({ ...command.optsWithGlobals<VerifyOptions>(), file }));
    });
}

const algorithm = (): Option =>
  new Option('--algorithm <name>', "one of the key's signing algorithms").choices(
    SIGNING_ALGORITHMS.filter((name) => name !== 'SM2DSA'),
  );
