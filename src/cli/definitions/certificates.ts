import type { Command } from 'commander';
import { integer } from '../terminal/option-values.js';
import { withShared, type Act } from '../shared-options.js';

export function addCertificates(program: Command, act: Act): void {
  const cert = withShared(program.command('cert')).description(
    'certificates of clients and clusters',
  );
  withShared(cert.command('issue'))
    .description('issue a client certificate')
    .requiredOption('--principal <arn>', "ARN of the certificate's owner")
    .option(
      '--out <dir>',
      'directory for client.crt, client.key and customerCA.crt; by default it prints them',
    )
    .option('--days <n>', 'days of validity', integer(1, 3650))
    .action(async (_: unknown, command: Command) => {
      const { issueCertificate } = await import('../clusters/cert.js');
      await act(() => issueCertificate(command.optsWithGlobals<{ principal: string }>()));
    });
  withShared(cert.command('sign'))
    .description("sign an uninitialized cluster's CSR with the installation's CA")
    .requiredOption('--cluster <id>', 'cluster-…')
    .option('--out <dir>', 'directory for the certificate and customerCA.crt', '.')
    .action(async (_: unknown, command: Command) => {
      const { signCsr } = await import('../clusters/cert.js');
      await act(() => signCsr(command.optsWithGlobals<{ cluster: string; out: string }>()));
    });
}
