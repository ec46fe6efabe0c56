import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { EXIT, note, print, printJson, table } from '../../terminal/output.js';

export function define(program: Command): void {
  program
    .add('credentials', "show the HSM users' passwords and the root access key")
    .addOption(clusterOption())
    .handle(credentials);
}

/** Shows all credentials that the daemon returns. Which ones exist depends on the installation. */
async function credentials(options: ClusterOptions): Promise<number> {
  const { cluster } = options;
  const document = await callOperator(findHome(options.home), 'Credentials', { cluster });
  if (cluster !== undefined && !document.admin) {
    note(`Keyspan keeps no passwords of the users of ${cluster}.`);
  }
  if (options.json) {
    printJson(document);
    return EXIT.ok;
  }
  const rows = Object.entries(document).flatMap(([kind, fields]) =>
    Object.entries(fields as Record<string, string>).map(([name, value]) => [kind, name, value]),
  );
  print(table(['WHAT', 'FIELD', 'VALUE'], rows));
  return EXIT.ok;
}
