import { statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { KeyspanError } from '../../../core/errors.js';
import type { Home } from '../../../core/home-paths.js';
import { line } from '../../../core/text/printable-text.js';
import { listWanted } from '../../../installation/wanted-settings.js';
import type { DaemonOptions } from '../../../settings/flags.js';
import type { LastStart } from '../../../settings/last-start.js';
import { readFileSettings } from '../../../settings/read-settings.js';
import { inherit, WITHOUT_IT } from '../last-options.js';

/**
 * Like `inherit`, for a restart, which is how users apply an edit of `keyspan.yaml`.
 * @throws KeyspanError KeyspanConfig if that edit may have been made in vain
 */
export async function inheritForRestart<T extends DaemonOptions>(
  home: Home,
  last: LastStart,
  given: T,
): Promise<T> {
  const file = await readFileSettings(home);
  const own = listWanted(given, {}).map(({ name }) => name);
  const all = inherit(last, given);
  const [editedMs = 0, startedMs = Infinity] = [home.config, home.lastStart].map(
    (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs,
  );
  const overriding = listWanted(all, {}).find(
    ({ name, value }) =>
      name in file && !own.includes(name) && !isDeepStrictEqual(value, file[name]),
  );
  if (!overriding || editedMs <= startedMs) return all;
  const { name, label } = overriding;
  const problem =
    line`${home.config} has changed, but ` + `${label} of the last start overrides its ${name}.`;
  const advice = `Give ${label} again with the value that you want, or ${WITHOUT_IT}`;
  throw new KeyspanError('KeyspanConfig', `${problem} ${advice}`);
}
