import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { findStatus } from '../../installation/operator-client.js';
import { noteNextSteps } from '../clusters/cluster-list.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { refreshHealth } from '../key-stores/connection.js';
import { statusText } from '../status-text.js';
import { EXIT, print, printJson, printResult } from '../../terminal/output.js';
import { describeVersion } from '../version-text.js';

export function define(program: Command): void {
  program.add('status', 'show what is running; exit code 3 if nothing is').handle(status);
  program.add('version', 'print the version').handle((options: SharedOptions) => {
    const { fields, text } = describeVersion();
    return printResult(options, fields, text);
  });
}

async function status(options: SharedOptions): Promise<number> {
  const home = findHome(options.home);
  const last = await findStatus(home);
  if (!last) {
    if (options.json) printJson({ state: 'STOPPED' });
    else print(line`Nothing is running on ${home.root}. Start it with: keyspan up --detach`);
    return EXIT.notRunning;
  }
  const found = await refreshHealth(home, last);
  if (options.json) printJson(found);
  else {
    print(statusText(found));
    noteNextSteps(found.clusters);
  }
  return EXIT.ok;
}
