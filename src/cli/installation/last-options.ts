// What `restart` and `up --recover` keep of the last start.
import { KeyspanError, rewordError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import { isFreshCopy } from '../../home/home-processes.js';
import { listGivenFlags, readVariableOptions } from '../../installation/project-settings.js';
import { FLAGS, PORT_FLAGS, type DaemonOptions } from '../../settings/flags.js';
import { readLastStart, type LastStart } from '../../settings/last-start.js';
import { warnOnce } from '../../terminal/warn-once.js';

export const WITHOUT_IT = 'use `keyspan down` and `keyspan up` to go without it.';

/** Adds the earlier options to those that are given, and the earlier variables to this process. */
export function inherit<T extends DaemonOptions>(
  { options, variables, secretVariables }: LastStart,
  given: T,
): T {
  const missing = secretVariables?.find((name) => readVariable(name) === undefined);
  if (missing !== undefined) {
    const message = `The installation was started with ${missing}, which is not saved. `;
    throw new KeyspanError('KeyspanRefused', `${message}Set it again, or ${WITHOUT_IT}`);
  }
  // the port that clients now rely on is as good as any
  for (const { variable = '' } of PORT_FLAGS)
    if (process.env[variable] === '0' && variable in variables) delete process.env[variable];
  const kept = { ...options };
  for (const { option, variable = '' } of FLAGS) {
    const value = readVariable(variable);
    const isAnyPort = value === '0' && PORT_FLAGS.some((flag) => flag.option === option);
    const isNew = value !== undefined && value !== variables[variable] && !isAnyPort;
    if (isNew) delete kept[option];
  }
  for (const [name, value] of Object.entries(variables)) process.env[name] ||= value;
  const own = listGivenFlags(given).map(({ option }) => [option, given[option]]);
  const all: T = { ...given, ...kept, ...Object.fromEntries(own) };
  try {
    readVariableOptions(all);
  } catch (error) {
    const advice = `The last start had this variable. Correct it, or ${WITHOUT_IT}`;
    throw rewordError(error, (message) => `${message} ${advice}`);
  }
  return all;
}

/** The last start of a home that is not running. A copy leaves its ports to the original. */
export function findLastStart(home: Home): LastStart | undefined {
  const last = readLastStart(home);
  if (!last || !isFreshCopy(home)) return last;
  const used = PORT_FLAGS.filter(
    ({ option, variable = '' }) => option in last.options || variable in last.variables,
  );
  const ports = Object.fromEntries(used.map(({ option }) => [option, 0]));
  return { ...last, options: { ...last.options, ...ports } };
}

/** For a recovery, which must stay possible if the earlier options no longer work. */
export function inheritLastStart<T extends DaemonOptions>(home: Home, given: T): T {
  const last = findLastStart(home);
  if (!last) return given;
  const own = listGivenFlags(given).map(({ option }) => option as string);
  const addsOption = Object.keys(last.options).some((option) => !own.includes(option));
  const addsVariable = Object.keys(last.variables).some((name) => !readVariable(name));
  if (addsOption || addsVariable) {
    warnOnce(line`Keeping the options of the last start. To drop them, delete ${home.lastStart}.`);
  }
  return inherit(last, given);
}
