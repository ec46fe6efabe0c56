// Generates the JCE provider's constants from the same definitions as the module's C tables.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CURVES, CURVE_NAMES } from '../../core/cryptography/curves.js';
import { HASHES, HASH_NAMES } from '../../core/cryptography/hashes.js';
import { UNSCALED_LIMITS as LIMITS } from '../../core/limits.js';
import { CKA, CKF, CKK, CKM, CKO, CKR, CKU } from '../../core/pkcs11.js';
import { CKA_KEY_REFERENCE } from '../../protocol/keyspan/cloudhsm-client.js';
import { ATTRIBUTE_KINDS, type P11Kind } from '../../protocol/p11/attributes.js';
import { P11_CALLS, P11_HANDSHAKE } from '../../protocol/p11/calls.js';
import { AFTER_THE_CALL, REASON_PREFIXES } from '../../protocol/p11/jce-reason.js';
import { KDF_INPUTS, PARAMETER_FORMATS } from '../../protocol/p11/parameter.js';
import { P11_DIALECT } from '../../protocol/p11/wire.js';

const HEAD = '// Written by src/pkcs11/module/java-tables.ts.\npackage keyspan.jce.bridge;\n';
/** what a call's other arguments may need, besides its data */
const ARGUMENTS_BYTES = 64 << 10;

type Constants = Readonly<Record<string, number | string>>;

const literal = (value: number | string): string =>
  typeof value === 'number' ? `0x${value.toString(16)}` : JSON.stringify(value);
const javaType = (value: number | string): string => (typeof value === 'number' ? 'int' : 'String');
const toConstantName = (name: string): string => name.toUpperCase().replaceAll('-', '_');

function constantsClass(name: string, constants: Constants, more: readonly string[] = []): string {
  const fields = Object.entries(constants).map(
    ([field, value]) => `  public static final ${javaType(value)} ${field} = ${literal(value)};`,
  );
  const members = [...fields, ...more, `  private ${name}() {}`];
  return `public final class ${name} {\n${members.join('\n')}\n}`;
}

/** An enum whose constants all have the same fields. */
function enumClass(name: string, rows: readonly (readonly [string, Constants])[]): string {
  const fields = Object.entries(rows[0]?.[1] ?? {});
  const parameters = fields.map(([field, value]) => `${javaType(value)} ${field}`);
  const constants = rows.map(
    ([one, row]) => `  ${one}(${Object.values(row).map(literal).join(', ')})`,
  );
  return [
    `public enum ${name} {`,
    `${constants.join(',\n')};`,
    ...parameters.map((parameter) => `  public final ${parameter};`),
    `  ${name}(${parameters.join(', ')}) {`,
    ...fields.map(([field]) => `    this.${field} = ${field};`),
    '  }',
    '}',
  ].join('\n');
}

/** The types of one kind, sorted as Java's signed integers for a binary search. */
function attributeArray(name: string, kind: P11Kind): string {
  const types = [...ATTRIBUTE_KINDS].filter((row) => row[1] === kind).map(([type]) => type);
  const sorted = types.sort((a, b) => (a | 0) - (b | 0));
  return `  static final int[] ${name} = {${sorted.map(literal).join(', ')}};`;
}

const protocolConstants = (): Constants => ({
  DIALECT: P11_DIALECT,
  HANDSHAKE: P11_HANDSHAKE,
  SLOT: 1,
  AFTER_THE_CALL,
  ...REASON_PREFIXES,
  BODY_MAX: LIMITS.p11_body_max_bytes,
  DATA_MAX: LIMITS.p11_body_max_bytes - ARGUMENTS_BYTES,
  RANDOM_MAX: LIMITS.p11_random_max_bytes,
  CALL_TIMEOUT_MS: LIMITS.p11_module_timeout_ms,
  WORK_TIMEOUT_MS: LIMITS.work_answer_timeout_ms,
  ...Object.fromEntries([
    ...Object.entries(PARAMETER_FORMATS).map(
      ([kind, { code }]) => [`PARAMETER_${toConstantName(kind)}`, code] as const,
    ),
    ...KDF_INPUTS.map(({ type, code }) => [`KDF_INPUT_${toConstantName(type)}`, code] as const),
  ]),
  ...Object.fromEntries(
    CURVE_NAMES.map((name) => [
      `CURVE_${toConstantName(name)}`,
      CURVES[name].parameters.toString('hex'),
    ]),
  ),
});

const RETURN_VALUE_NAMES = [
  '  public static String name(int code) {',
  '    switch (code) {',
  ...Object.keys(CKR).map((name) => `      case ${name}: return "${name}";`),
  '      default: return Integer.toHexString(code);',
  '    }',
  '  }',
];

function listClasses(): Readonly<Record<string, string>> {
  const calls = Object.entries(P11_CALLS).map(
    ([name, { id, request }]) => [name, { id, signature: request }] as const,
  );
  const hashes = HASH_NAMES.map((name) => {
    const { bytes: length, prefix, digest, mgf, kdf, hmac } = HASHES[name];
    const names = { jcaName: `SHA-${name.slice(3)}`, digestInfoPrefix: prefix.toString('hex') };
    return [toConstantName(name), { ...names, length, digest, mgf, kdf, hmac }] as const;
  });
  const plain = { CKA: { ...CKA, KEY_REFERENCE: CKA_KEY_REFERENCE }, CKF, CKK, CKM, CKO, CKU };
  return {
    ...Object.fromEntries(
      Object.entries(plain).map(([name, all]) => [name, constantsClass(name, all)]),
    ),
    CKR: constantsClass('CKR', CKR, RETURN_VALUE_NAMES),
    Call: enumClass('Call', calls),
    Hash: enumClass('Hash', hashes),
    Protocol: constantsClass('Protocol', protocolConstants(), [
      attributeArray('FLAG_ATTRIBUTES', 'byte'),
      attributeArray('NUMBER_ATTRIBUTES', 'ulong'),
    ]),
  };
}

export function writeJavaTables(folder: string): void {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(listClasses())) {
    writeFileSync(join(folder, `${name}.java`), `${HEAD}\n${text}\n`);
  }
}
