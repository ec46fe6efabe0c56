import type { Command } from 'commander';
import type { AttestOptions } from '../kms/attest.js';
import { onePair } from '../terminal/option-values.js';
import { withShared, type Act } from '../shared-options.js';

/** `keyspan attest` */
export function addAttest(program: Command, act: Act): void {
  withShared(program.command('attest'))
    .description('create a Nitro enclave attestation document for tests')
    .requiredOption('--public-key <file>', "the enclave's RSA public key, for which KMS encrypts")
    .option('--pcr <n=hex>', 'a platform configuration register; repeatable', onePair, {})
    .option('--root <file>', 'the signing root, created if missing; stored in the home by default')
    .option('-o, --output <file>', 'output file; by default standard output')
    .action(async (_: unknown, command: Command) => {
      const { makeAttestation } = await import('../kms/attest.js');
      await act(() => makeAttestation(command.optsWithGlobals<AttestOptions>()));
    });
}
