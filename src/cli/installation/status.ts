import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import { findStatus } from '../admin-client.js';
import { noteNextSteps } from '../clusters/cluster-list.js';
import { EXIT, print, printJson } from '../terminal/output.js';
import type { SharedOptions } from '../global-options.js';
import { statusText } from '../status-text.js';

export async function status(options: SharedOptions): Promise<number> {
  const home = findHome(options.home);
  const found = await findStatus(home);
  if (!found) {
    if (options.json) printJson({ state: 'STOPPED' });
    else print(line`Nothing is running on ${home.root}. Start it with: keyspan up --detach`);
    return EXIT.notRunning;
  }
  if (options.json) printJson(found);
  else {
    print(statusText(found));
    noteNextSteps(found.clusters);
  }
  return EXIT.ok;
}
