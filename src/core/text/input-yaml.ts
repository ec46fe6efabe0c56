import type * as Yaml from 'yaml';
import { LIMITS } from '../limits.js';
import { parseInputJson } from './input-json.js';
import { positionIn, InputError, normalizeLineEnds } from './input-text.js';

/** Messages for common mistakes, by the YAML parser's error codes. */
const YAML_ERRORS: Readonly<Record<string, string>> = {
  DUPLICATE_KEY: 'this name is already used in the object',
  TAB_AS_INDENT: 'indented with a tab; YAML needs spaces',
};

interface YamlOptions {
  /** with `failsafe`, all scalars are strings */
  readonly schema?: 'failsafe';
  /** of two fields with the same name, the last one counts */
  readonly allowsDuplicates?: boolean;
}

const SPACE = 'a no-break space, where YAML needs a plain one';

/** A no-break space outside comments: in the indentation, after punctuation, or at a line's end. */
const MISPLACED_SPACE = /^(?:(?:[^#\n]*?[:,[{-])?? *(?=\u00a0)|[^#\n]*(?=\u00a0$))/m;

/**
 * Finds a no-break space that was probably meant as a plain one. YAML reads it as part of a string,
 * so the text may parse and still have the wrong structure.
 * @returns a message with its line and column
 */
export function findNoBreakSpace(given: string): string | undefined {
  const text = normalizeLineEnds(given);
  const found = MISPLACED_SPACE.exec(text);
  return found ? `${positionIn(text, found.index + found[0].length)}: ${SPACE}` : undefined;
}

const lineAt = (text: string, at: number): string =>
  text.slice(text.lastIndexOf('\n', at - 1) + 1).split('\n', 1)[0] ?? '';

/** A plain value that YAML cannot read: it ends with a colon, or starts with a reserved sign. */
const UNQUOTED_VALUE = /^[\s-]*[\w.-]+: +(?:[^\s'"#].*:(?: .*)?|[@`%].*)$/;

function guessFault(line: string): string {
  if (line.includes('\u00a0')) return SPACE;
  const general = 'it is neither JSON nor YAML';
  return UNQUOTED_VALUE.test(line) ? `${general}; add quotes around the value` : general;
}

/**
 * Parses JSON or YAML from a user. JSON is tried first, because the YAML parser is slow. The
 * parsers' messages are not shown, because they quote the input, which may be secret.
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

/** Besides the nesting levels, the parser's stack holds the document and a scalar. */
const STACK_MAX = LIMITS.input_nesting_max + 2;

/**
 * Tokenizes YAML and stops as soon as it is nested too deeply, because the parser would spend
 * seconds on the rest.
 */
function* tokenize(text: string, { Lexer, Parser }: typeof Yaml): Generator<Yaml.CST.Token> {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    if (parser.stack.length > STACK_MAX) {
      throw new InputError(`${positionIn(text, parser.offset)}: too many levels`);
    }
  }
  yield* parser.end();
}

async function parseYaml(
  text: string,
  { schema, allowsDuplicates }: YamlOptions,
): Promise<unknown> {
  const yaml = await import('yaml');
  const composer = new yaml.Composer({
    logLevel: 'error',
    merge: true,
    uniqueKeys: !allowsDuplicates,
    ...(schema && { schema }),
  });
  const [document, second] = composer.compose(tokenize(text, yaml), true, text.length);
  const wrong = document?.errors[0];
  if (wrong) {
    const [at] = wrong.pos;
    const what = YAML_ERRORS[wrong.code] ?? `${guessFault(lineAt(text, at))} (${wrong.code})`;
    throw new InputError(`${positionIn(text, at)}: ${what}`);
  }
  if (second) {
    throw new InputError(`${positionIn(text, second.range[0])}: only one document is allowed`);
  }
  try {
    return document?.toJS({ maxAliasCount: LIMITS.seed_keys_max }) as unknown;
  } catch {
    const advice = /^\w+: \*\S+$/m.test(text) ? '. If * is part of a value, add quotes' : '';
    throw new InputError(`too many YAML aliases, or an undefined one${advice}`);
  }
}
