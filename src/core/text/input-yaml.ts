import { once } from 'node:events';
import { LIMITS } from '../limits.js';
import { startThread } from '../processes/thread.js';
import { parseInputJson } from './input-json.js';
import { positionIn, InputError, NO_BREAK_SPACE, normalizeLineEnds } from './input-text.js';
import type { YamlOptions } from './yaml-document.js';
import type { YamlReply } from './yaml-worker.js';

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
 * text. A thread of its own keeps both from stalling or ending a daemon.
 */
async function parseYaml(text: string, options: YamlOptions): Promise<unknown> {
  if (text.length <= LIMITS.yaml_without_thread_max_chars && !text.includes('&')) {
    return (await import('./yaml-document.js')).parseYaml(text, options);
  }
  const thread = startThread('dist/cli/yaml-worker.cjs', { workerData: { text, options } });
  const [reply] = (await once(thread, 'message').catch(explainMemory)) as [YamlReply];
  if ('problem' in reply) throw new InputError(reply.problem);
  return reply.value;
}

function explainMemory(error: NodeJS.ErrnoException): never {
  if (error.code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
  throw new InputError('as YAML, it needs more memory than Node.js allows: write it as JSON');
}
