import type { Command } from 'commander';
import { integer } from '../terminal/option-values.js';
import { withShared, type Act } from './shared-options.js';

export function addCertificates(program: Command, act: Act): void {
  const cert = withShared(program.command('cert')).description('client certificates');
  withShared(cert.command('issue'))
    .description('issue a client certificate')
    .requiredOption('--principal <arn>', "ARN of the certificate's owner")
    .option(
      '--out <dir>',
      'directory for client.crt, client.key and customerCA.crt; by default it prints them',
    )
    .option('--days <n>', 'days of validity', integer(1, 3650))
    .action(async (_: unknown, command: Command) => {
      const { issueCertificate } = await import('../commands/cert.js');
      await act(() => issueCertificate(command.optsWithGlobals<{ principal: string }>()));
    });
}
