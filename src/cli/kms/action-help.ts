import { sh } from '../../core/text/shell-words.js';
import { findSimilarName } from '../../core/text/similar-name.js';
import { isKmsAction, KMS_ACTIONS, type KmsAction } from '../../protocol/aws/kms.js';
import type { Field, Fields, Shape } from '../../protocol/aws/shapes.js';
import { ACTION_EXAMPLES, KEY_SOURCES } from '../help/action-examples.js';

const ACTIONS = Object.keys(KMS_ACTIONS);
const WIDTH = 100;

/** A hint for a name that is no KMS action. */
export function suggestAction(given: string): string {
  const similar = findSimilarName(given.replace(/^kms:/, ''), ACTIONS);
  return similar ? `Did you mean ${similar}?` : '`keyspan call --help` lists the actions.';
}

/** The end of `keyspan call [ACTION] --help`: the action's fields, or else all actions. */
export function formatActionHelp(action: string | undefined): string {
  if (action === undefined) {
    const list = wrap('  ', ACTIONS.join(', '));
    return `\nActions (keyspan call ACTION --help lists its fields):\n${list}`;
  }
  if (!isKmsAction(action)) return `\nThere is no such action. ${suggestAction(action)}`;
  const rows = listFields(KMS_ACTIONS[action], '  ');
  const width = Math.max(...rows.map(([name]) => name.length)) + 2;
  const fields = rows.map(([name, text]) => wrap(name.padEnd(width), text));
  return ['', `Fields of ${action}:`, ...fields, '', 'Example:', formatExample(action)].join('\n');
}

/** Lists required fields first, and the fields of an object below it. */
function listFields(fields: Fields, indent: string): [name: string, text: string][] {
  const rank = (field: Field): number => (field.required ? 0 : 1);
  return Object.entries(fields)
    .sort(([, a], [, b]) => rank(a) - rank(b))
    .flatMap(([name, field]) => {
      const inner = field.kind === 'list' ? field.of : field;
      return [
        [indent + name, `${field.required ? 'required; ' : ''}${describe(field)}`],
        ...(inner.kind === 'structure' ? listFields(inner.members, `${indent}  `) : []),
      ] as [string, string][];
    });
}

function describe(shape: Shape): string {
  switch (shape.kind) {
    case 'string':
      return shape.values ? `one of ${shape.values.join(', ')}` : 'string';
    case 'blob':
      return 'base64, or fileb://PATH';
    case 'timestamp':
      return 'seconds since 1970';
    case 'list':
      return `list of ${describe(shape.of)
        .replace(/^one of /, '')
        .replace(/^(?:string|object)$/, '$&s')}`;
    case 'map':
      return 'object of strings';
    case 'structure':
      return 'object';
    case 'integer':
    case 'boolean':
      return shape.kind;
  }
}

function formatExample(action: KmsAction): string {
  const { params, key } = ACTION_EXAMPLES[action];
  const json = JSON.stringify(params);
  const command = json === '{}' ? sh`keyspan call ${action}` : sh`keyspan call ${action} ${json}`;
  const source = key === undefined ? '' : `\nKEY_ID is the id of a key from: ${KEY_SOURCES[key]}`;
  return `  ${command}${source}`;
}

/** Breaks text at spaces, and aligns the further lines with its start. */
function wrap(head: string, text: string): string {
  const lines = text.match(new RegExp(`\\S.{0,${WIDTH - head.length - 1}}(?= |$)|\\S+`, 'g')) ?? [];
  return head + lines.join(`\n${' '.repeat(head.length)}`);
}
