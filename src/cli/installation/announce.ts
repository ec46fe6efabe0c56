// What `keyspan up` prints once the installation is ready.
import type { Home } from '../../core/home-paths.js';
import { quoteWord } from '../../core/text/shell-words.js';
import { findOwnService } from '../../home/service.js';
import { ownCommand } from '../../installation/own-command.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { addHome } from '../../terminal/advised-home.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note, print, printJson } from '../../terminal/output.js';
import { statusText } from '../status-text.js';

interface AnnounceOptions extends SharedOptions {
  readonly detach?: boolean;
  readonly hsms?: number;
  /** whether it was running before this command */
  readonly already?: boolean;
}

export function announce(home: Home, status: InstallationStatus, options: AnnounceOptions): void {
  noteKeptHsms(options.hsms, status);
  if (options.json) {
    printJson(status);
    return;
  }
  print(options.already ? `Already running.\n${statusText(status)}` : statusText(status));
  if (options.already || findOwnService() !== undefined) return;
  const named = options.home === undefined ? '' : ` --home ${quoteWord(home.root)}`;
  const keyspan = ownCommand();
  const end = options.detach ? `${keyspan} down${named}` : 'Ctrl-C';
  if (!status.cluster) {
    print(`\nNext:\n  ${keyspan}${named} aws cloudhsmv2 describe-clusters`);
    return;
  }
  print(`
Next:
  ${suggestFirstSteps(status, named).join('\n  ')}
  ${keyspan} console${named}
Stop it with ${end}.`);
}

/** The setting `hsms` counts only for a new cluster. */
function noteKeptHsms(wanted: number | undefined, { cluster }: InstallationStatus): void {
  const count = cluster?.hsms.length;
  if (wanted === undefined || count === undefined || wanted === count) return;
  const advice = 'To change that, use `keyspan hsm add` or `keyspan hsm remove`.';
  note(addHome(`--hsms applies only to a new cluster, and this one has ${count}. ${advice}`));
}

/** @param named the option `--home` with a space before it, or nothing */
function suggestFirstSteps({ settings, tokens }: InstallationStatus, named: string): string[] {
  const keyspan = ownCommand();
  const env = `eval "$(${keyspan} env${named})"`;
  if (['softhsm', 'cloudhsm'].some((name) => settings?.[name] === true)) return [env];
  if (tokens?.length) return [env, 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --list-slots'];
  const steps = ['key create --alias app', 'encrypt FILE -o FILE.enc --key app'];
  return steps.map((step) => `${keyspan} ${step}${named}`);
}
