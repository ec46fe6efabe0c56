// Turns a user's YAML into a value. The parser's messages are not shown, because they quote the
// input, which may be secret.
import { Composer, Lexer, Parser, type CST, type YAMLError } from 'yaml';
import { LIMITS } from '../limits.js';
import { InputError, NO_BREAK_SPACE, positionIn } from './input-text.js';
import { expandAliases } from './yaml-anchors.js';

export interface YamlOptions {
  /** with `failsafe`, all scalars are strings */
  readonly schema?: 'failsafe';
  /** of two fields with the same name, the last one counts */
  readonly allowsDuplicates?: boolean;
}

/** @throws InputError with line and column */
export function parseYaml(text: string, { schema, allowsDuplicates }: YamlOptions): unknown {
  const composer = new Composer({
    logLevel: 'error',
    merge: true,
    uniqueKeys: false,
    ...(schema && { schema }),
  });
  const [document, second] = composer.compose(tokenize(text), true, text.length);
  const wrong = document?.errors[0];
  if (wrong) throw new InputError(`${positionIn(text, wrong.pos[0])}: ${explain(text, wrong)}`);
  if (second) {
    throw new InputError(`${positionIn(text, second.range[0])}: only one document is allowed`);
  }
  expandAliases(document?.contents, text, allowsDuplicates ?? false);
  try {
    return document?.toJS() as unknown;
  } catch {
    throw new InputError('<< needs an object, or a list of objects');
  }
}

/** Besides the nesting levels, the parser's stack holds the document and a scalar. */
const STACK_MAX = LIMITS.input_nesting_max + 2;

/**
 * Tokenizes YAML and stops as soon as it is nested too deeply, because the parser would spend
 * seconds on the rest.
 */
function* tokenize(text: string): Generator<CST.Token> {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    if (parser.stack.length > STACK_MAX) {
      throw new InputError(`${positionIn(text, parser.offset)}: too many levels`);
    }
  }
  yield* parser.end();
}

/** A plain value that YAML cannot read: it ends with a colon, or starts with a reserved sign. */
const UNQUOTED_VALUE = /^[\s-]*[\w.-]+: +(?:[^\s'"#].*:(?: .*)?|[@`%].*)$/;

function explain(text: string, { code, pos: [at] }: YAMLError): string {
  if (code === 'TAB_AS_INDENT') return 'indented with a tab; YAML needs spaces';
  const line = text.slice(text.lastIndexOf('\n', at - 1) + 1).split('\n', 1)[0] ?? '';
  if (line.includes('\u00a0')) return `${NO_BREAK_SPACE} (${code})`;
  const advice = UNQUOTED_VALUE.test(line) ? '; add quotes around the value' : '';
  return `it is neither JSON nor YAML${advice} (${code})`;
}
