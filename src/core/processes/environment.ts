import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';

/** Environment variables: `process.env` or a subset of it. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Reads a variable; an empty one counts as unset, since shells and CI systems leave many empty. */
export function readVariable(name: string, env: Environment = process.env): string | undefined {
  const value = env[name];
  return value === '' ? undefined : value;
}

/** Whether `program` is on the PATH. */
export function isOnPath(program: string, env: Environment = process.env): boolean {
  const folders = (readVariable('PATH', env) ?? '').split(delimiter);
  return folders.some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/**
 * The variables for a child process or a thread that replies with messages. Under `node --watch`,
 * Node.js would send the name of each module that it loads over the same channel.
 */
export function withoutWatchReports(): Environment {
  const { WATCH_REPORT_DEPENDENCIES: _, ...others } = process.env;
  return others;
}
