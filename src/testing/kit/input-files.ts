// A runner that caches results, such as `go test`, must know what Keyspan reads for it.
import { resolve } from 'node:path';
import {
  findProjectFile,
  listProjectPaths,
  readProjectFile,
} from '../../installation/project-settings.js';
import { ALL_SETTINGS } from '../../settings/settings.js';
import { listPolicyFiles } from '../seed-content.js';

/** The environment variables that override a setting. */
export const INPUT_VARIABLES = ALL_SETTINGS.flatMap(({ variable }) => variable ?? []);

/** Lists the files that shape an installation, including settings files that do not exist yet. */
export async function listInputFiles(options: object): Promise<string[]> {
  const file = findProjectFile();
  const settings = file === undefined ? {} : await readProjectFile(file);
  return [...listProjectPaths(), ...(await listNamedFiles({ ...settings, ...options }))];
}

/** Lists the files that settings name, and the policy files of their seed. */
export async function listNamedFiles(settings: {
  readonly seed?: string | undefined;
}): Promise<string[]> {
  const values = new Map<string, unknown>(Object.entries(settings));
  const paths = ALL_SETTINGS.flatMap(({ name, type }) => {
    const value = values.get(name);
    return type.kind === 'path' && typeof value === 'string' ? [resolve(value)] : [];
  });
  return [...paths, ...(await listPolicyFiles(settings.seed))];
}
