import { findHome } from '../../core/system/home.js';
import { callAdmin } from '../admin-client.js';
import { EXIT, print, printJson, table } from '../terminal/output.js';
import type { SharedOptions } from '../global-options.js';

/** Shows all credentials that the daemon returns. Which ones exist depends on the installation. */
export async function credentials(options: SharedOptions): Promise<number> {
  const document = await callAdmin(findHome(options.home), 'Credentials');
  if (options.json) {
    printJson(document);
    return EXIT.ok;
  }
  const rows = Object.entries(document).flatMap(([kind, fields]) =>
    Object.entries(fields as Record<string, string>).map(([name, value]) => [kind, name, value]),
  );
  print(table(['WHAT', 'MEMBER', 'VALUE'], rows));
  return EXIT.ok;
}
