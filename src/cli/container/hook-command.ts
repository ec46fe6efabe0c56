// How one of LocalStack's hooks is started.
import {
  constants,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { packageFile } from '../../core/package-file.js';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import { quoteForScript } from '../../core/text/shell-words.js';
import { print } from '../../terminal/output.js';
import { hasRegionFallback, readsUnsetRegion } from './hook-region.js';
import { permits } from './stand-in.js';

/** The interpreter of a first line, with its options. */
const SHEBANG = /^#! *(?:\S*\/env +(?:-S +)?)?(\S+)([^#\r\n]*)/;

const START_FILES = packageFile('native-config/localstack');

const PYTHON_VARIABLES = {
  PYTHONPATH: [START_FILES, readVariable('PYTHONPATH')].filter(Boolean).join(':'),
};
const BASH_VARIABLES = {
  BASH_ENV: join(START_FILES, 'region.bash'),
  KEYSPAN_HOOK_BASH_ENV: readVariable('BASH_ENV'),
};

const readScript = (path: string): string => tryOr(() => readFileSync(path, 'utf8'), '');

/** With these, Python and Bash take their default region from `KEYSPAN_HOOK_REGION`. */
export function chooseInterpreterVariables(path: string): NodeJS.ProcessEnv {
  const script = readScript(path);
  if (!hasRegionFallback(script)) return { ...PYTHON_VARIABLES, ...BASH_VARIABLES };
  if (readsUnsetRegion(script) && readVariable('AWS_DEFAULT_REGION') === undefined) {
    print(
      line`Warning: the hook ${path} has a fallback for $AWS_DEFAULT_REGION, so the variable ` +
        'stays unset. The hook also reads it without the fallback. Set it for the container.',
    );
  }
  return PYTHON_VARIABLES;
}

/** These shells read no file at their start, so they set the region and then source the hook. */
const POSIX_SHELLS = ['sh', 'dash'];
const SET_REGION =
  '[ -z "${KEYSPAN_HOOK_REGION-}" ] || : "${AWS_DEFAULT_REGION=$KEYSPAN_HOOK_REGION}"';

/**
 * Writes a copy of a script that reads and writes the original's neighbours by its own path. That
 * path begins with a link. Once Bash has opened the copy, its first command points the link to `/`.
 * @param path the original's absolute path
 * @returns the copy's path
 */
function writeCopy(path: string, text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-hook-'));
  const link = join(folder, 'root');
  mkdirSync(join(folder, 'copy', dirname(path)), { recursive: true });
  symlinkSync('copy', link);
  // on the script's first line, so that errors keep their line numbers
  writeFileSync(join(link, path), `command -p ln -sfn / ${quoteForScript(link)}; ${text}`);
  return join(link, path);
}

/** Projects often lose a script's mode, leave out its first line, or check it out on Windows. */
export function prepareCommand(path: string): [program: string, words: string[]] {
  if (path.endsWith('.py')) return ['python3', [path]];
  const original = readScript(path);
  const text = original.replace(/^\ufeff/, '');
  const [shebang, interpreter = 'bash', rest = ''] = SHEBANG.exec(text) ?? [];
  const options = (rest.match(/\S+/g) ?? []).filter((option) => !/^--?$/.test(option));
  const hasCrlf = /^.*\r\n/.test(text);
  const needsCopy = hasCrlf || text !== original;
  if (shebang && permits(path, constants.X_OK) && !needsCopy) {
    if (!POSIX_SHELLS.includes(basename(interpreter))) return [path, []];
    if (hasRegionFallback(text)) return [path, []];
    return [interpreter, [...options, '-c', `${SET_REGION}; . "$0"`, resolve(path)]];
  }
  if (!interpreter.endsWith('sh')) return [interpreter, [...options, path]];
  if (!needsCopy) return ['bash', [...options, path]];
  const others = 'Files that it reads are not converted.';
  const change = hasCrlf
    ? 'CRLF line ends, so a copy with LF'
    : 'a byte order mark, so a copy without it';
  print(line`Warning: the hook ${path} has ${change} runs. ${others}`);
  return ['bash', [...options, writeCopy(resolve(path), text.replaceAll('\r\n', '\n'))]];
}
