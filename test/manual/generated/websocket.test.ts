import { expect, test } from 'vitest';
import { HSM_SESSION_ACTIONS } from '../../../src/protocol/hsm/session.js';
import type { Schema, Shape } from '../../../src/protocol/schema.js';
import { expectCurrentPage, fillSections, wrap } from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/websocket.md';

function readShape(schema: Schema<unknown> | undefined): Shape {
  expect(schema, 'describe the schema with shaped()').toHaveProperty('shape');
  return (schema as Schema<unknown> & { shape: Shape }).shape;
}

const readFields = (schema: Schema<unknown>): Readonly<Record<string, Schema<unknown>>> => {
  const shape = readShape(schema);
  return 'fields' in shape ? shape.fields : {};
};

/** The shape of a field of a request, whether or not the field is optional. */
function findShape(action: keyof typeof HSM_SESSION_ACTIONS, field: string): Shape {
  const shape = readShape(readFields(HSM_SESSION_ACTIONS[action].request)[field]);
  return 'ifPresent' in shape ? readShape(shape.ifPresent) : shape;
}

/** Types that are long, or that several actions share. The page spells each out once. */
const NAMED_TYPES = Object.entries({
  Approval: findShape('UserCreate', 'approval'),
  KeyFilter: findShape('KeyFind', 'filter'),
  KeyQuorum: findShape('KeyGenerate', 'quorum'),
  KeyTemplate: findShape('KeyGenerate', 'key'),
  PairSpec: findShape('KeyGeneratePair', 'spec'),
  Role: findShape('UserLogin', 'role'),
  SecretSpec: findShape('KeyGenerate', 'spec'),
  SignedTokens: findShape('UserLogin', 'mfa'),
  SignMechanism: findShape('KeySign', 'mechanism'),
  WrapMechanism: findShape('KeyWrap', 'mechanism'),
});

const formatFields = (fields: Readonly<Record<string, Schema<unknown>>>): string[] =>
  Object.entries(fields).map(
    ([name, schema]) => `${name}${'optional' in schema ? '?' : ''}: ${formatType(schema)}`,
  );

function formatType(schema: Schema<unknown>): string {
  const shape = readShape(schema);
  return NAMED_TYPES.find(([, named]) => named === shape)?.[0] ?? spellOut(shape);
}

function spellOut(shape: Shape): string {
  if ('type' in shape) return shape.type;
  if ('ifPresent' in shape) return formatType(shape.ifPresent);
  if ('choices' in shape) return shape.choices.map((choice) => JSON.stringify(choice)).join(' | ');
  if ('items' in shape) return `${formatType(shape.items)}[]`;
  if ('values' in shape) return `Record<string, ${formatType(shape.values)}>`;
  if ('fields' in shape) return `{ ${formatFields(shape.fields).join(', ')} }`;
  const { min, max } = shape.integers;
  return max === undefined ? 'integer' : `integer(${min}..${max})`;
}

function formatItem(name: string, shape: Shape): string {
  const parts = 'fields' in shape ? formatFields(shape.fields) : [spellOut(shape)];
  // break lines between fields, and only inside a field that is too long for one line
  const glue = (part: string): string => (part.length > 130 ? part : part.replaceAll(' ', '\0'));
  const text = `**\`${name}\`**: ${parts.map((part) => `\`${glue(part)}\``).join(', ')}`;
  return `- ${wrap(text, { indent: 2, columns: 136 }).replaceAll('\0', ' ')}`;
}

test("the fields of all HSM users' actions are generated from their schemas", async () => {
  const actions = Object.entries(HSM_SESSION_ACTIONS).map(
    ([name, { request }]) => [name, readShape(request)] as const,
  );
  const page = fillSections(PAGE, (section) =>
    (section === 'actions' ? actions : NAMED_TYPES).map(([name, shape]) => formatItem(name, shape)),
  );
  const missing = [...actions, ...NAMED_TYPES].filter(
    ([name]) => !page.includes(`**\`${name}\`**`),
  );
  expect(missing).toEqual([]);
  await expectCurrentPage(PAGE, page);
});
