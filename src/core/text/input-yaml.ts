import { LIMITS } from '../limits.js';
import { packageFile } from '../package-file.js';
import { ownNode } from '../processes/distribution.js';
import { withoutWatchReports } from '../processes/environment.js';
import { parseInputJson } from './input-json.js';
import { positionIn, InputError, NO_BREAK_SPACE, normalizeLineEnds } from './input-text.js';
import type { YamlOptions } from './yaml-document.js';
import type { YamlReply, YamlRequest } from './yaml-process.js';

/** A no-break space outside comments: in the indentation, after punctuation, or at a line's end. */
const MISPLACED_SPACE = /^(?:(?:[^#\n]*?[:,[{-])?? *(?=\u00a0)|[^#\n]*(?=\u00a0$))/m;

/** As in a log. It is no YAML either, but that parser would take minutes to say so. */
const JSON_LINES = /^\s*\{".*\}\s*\n\s*\{/;

/**
 * Finds a no-break space that was probably meant as a plain one. YAML reads it as part of a string,
 * so the text may parse and still have the wrong structure.
 * @returns a message with its line and column
 */
export function findNoBreakSpace(given: string): string | undefined {
  const text = normalizeLineEnds(given);
  const found = MISPLACED_SPACE.exec(text);
  return found
    ? `${positionIn(text, found.index + found[0].length)}: ${NO_BREAK_SPACE}`
    : undefined;
}

/**
 * Parses JSON or YAML from a user. JSON is tried first, because the YAML parser is slow.
 * @throws InputError with line and column
 */
export async function parseInputYaml(given: string, options: YamlOptions = {}): Promise<unknown> {
  const text = normalizeLineEnds(given);
  if (text.trimStart().startsWith('```')) {
    throw new InputError('this is Markdown: remove the lines that begin with ```');
  }
  let fault: unknown;
  if (text.trimStart().startsWith('{')) {
    try {
      return parseInputJson(text);
    } catch (error) {
      if (JSON_LINES.test(text)) throw error;
      fault = error;
    }
  }
  try {
    return await parseYaml(text, options);
  } catch (error) {
    // report the JSON error for input that starts like JSON
    throw /^\s*\{\s*"/.test(text) ? fault : error;
  }
}

/**
 * The parser takes about a second and 100 MB for each megabyte, and anchors can multiply a short
 * text. A process of its own keeps both from stalling or ending a daemon. A thread would not do,
 * because V8 aborts the whole process when the system refuses it memory.
 */
async function parseYaml(text: string, options: YamlOptions): Promise<unknown> {
  if (text.length <= LIMITS.yaml_in_process_max_chars && !text.includes('&')) {
    return (await import('./yaml-document.js')).parseYaml(text, options);
  }
  const reply = await askParser({ text, options });
  if ('problem' in reply) throw new InputError(reply.problem);
  return reply.value;
}

function askParser(request: YamlRequest): Promise<YamlReply> {
  const { fork } = process.getBuiltinModule('node:child_process');
  const parser = fork(packageFile('dist/cli/yaml-process.cjs'), {
    execPath: ownNode(),
    execArgv: [],
    env: withoutWatchReports(),
    serialization: 'advanced',
    stdio: 'ignore',
  });
  return new Promise((resolve, reject) => {
    parser.once('message', resolve);
    parser.on('error', reject);
    parser.once('close', (code, signal) => {
      if (signal === null) reject(new Error(`The YAML parser exited with ${code}.`));
      else reject(new InputError('as YAML, it needs more memory than it gets: write it as JSON'));
    });
    parser.send(request);
  });
}
