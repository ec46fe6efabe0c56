// Generates the module's C tables, so that everything both ends of the protocol must know is
// defined once, in TypeScript.
import { CKA, CKF, CKM, CKO, CKR } from '../../core/pkcs11.js';
import { UNANSWERED_OPTION } from '../../protocol/p11/frames.js';
import { CALL_NOTE } from '../../protocol/p11/call-notes.js';
import { UNSCALED_LIMITS as LIMITS } from '../../core/limits.js';
import { CKA_KEY_REFERENCE, CLOUDHSM_LIBRARY } from '../../protocol/keyspan/cloudhsm-client.js';
import { ATTRIBUTE_KINDS } from '../../protocol/p11/attributes.js';
import {
  CALLS_WITHOUT_SESSION,
  P11_CALLS,
  P11_HANDSHAKE,
  type P11CallName,
} from '../../protocol/p11/calls.js';
import { isIgnoredBySoftHsm, MECHANISM_PARAMETERS } from '../../protocol/p11/mechanism.js';
import {
  PARAMETER_FORMATS,
  type P11Field,
  type ParameterKind,
  type P11Variant,
} from '../../protocol/p11/parameter.js';
import { PORT_ACCEPTED, PORT_GREETING, PORT_REFUSED } from '../../protocol/p11/port-greeting.js';
import {
  NO_POINTER,
  P11_DIALECT,
  P11_HAS_3_2,
  P11_STRICT_DIALECT,
} from '../../protocol/p11/wire.js';
import { LAYOUTS, type ItemLayout, type Layout } from './layouts.js';
import { WATCH_CONSTANTS, watchTable } from './watch-tables.js';

const NOTICE = '/* Written by src/pkcs11/module/tables.ts. */\n';
const NAMES = Object.keys(P11_CALLS) as P11CallName[];
const hex = (value: number): string => `0x${value.toString(16)}UL`;

/**
 * Generates `tables.h`: constants and call numbers.
 * @param version the package version
 */
export function tablesHeader(version: string): string {
  const [major = '0', minor = '0'] = version.split('.');
  const define = (name: string, value: string | number): string => `#define ${name} ${value}`;
  return [
    NOTICE,
    '#ifndef TABLES_H',
    '#define TABLES_H',
    '#include "formats.h"',
    '#ifdef AS_CLOUDHSM',
    define('MANUFACTURER', JSON.stringify(CLOUDHSM_LIBRARY.manufacturer)),
    define('VERSION_MAJOR', CLOUDHSM_LIBRARY.major),
    define('VERSION_MINOR', CLOUDHSM_LIBRARY.minor),
    '#else',
    define('MANUFACTURER', '"Keyspan"'),
    define('VERSION_MAJOR', major),
    define('VERSION_MINOR', minor),
    '#endif',
    define('PACKAGE_VERSION', JSON.stringify(version)),
    define('DIALECT', P11_DIALECT),
    define('STRICT_DIALECT', P11_STRICT_DIALECT),
    define('HAS_3_2', P11_HAS_3_2),
    define('UNANSWERED_OPTION', UNANSWERED_OPTION),
    ...Object.entries(CALL_NOTE).map(([name, bit]) => define(`NOTE_${name}`, bit)),
    define('NO_FAULTS_TRUSTED_MS', LIMITS.p11_no_faults_trusted_ms),
    define('LOGIN_TRUSTED_MS', LIMITS.p11_login_trusted_ms),
    define('NO_POINTER', hex(NO_POINTER)),
    define('CKA_KEY_REFERENCE', hex(CKA_KEY_REFERENCE)),
    define('HANDSHAKE', JSON.stringify(P11_HANDSHAKE)),
    define('PORT_GREETING', JSON.stringify(PORT_GREETING)),
    define('PORT_ACCEPTED', JSON.stringify(PORT_ACCEPTED)),
    define('PORT_REFUSED', JSON.stringify(PORT_REFUSED)),
    define('PORT_LINE_MAX', LIMITS.p11_port_line_max_bytes),
    define('PORT_CONNECT_MS', LIMITS.p11_port_connect_ms),
    define('PORT_PROBE_AFTER_S', LIMITS.p11_port_probe_after_ms / 1_000),
    define('SECRET_MAX', LIMITS.p11_port_secret_max_chars),
    define('BODY_MAX', LIMITS.p11_body_max_bytes),
    define('ATTRIBUTES_MAX', LIMITS.p11_attributes_max),
    define('TEMPLATE_DEPTH_MAX', LIMITS.p11_template_depth_max),
    define('TICKET_CHARS', LIMITS.direct_ticket_chars),
    // give up on a hung HSM as quickly as the daemon does
    define('DIRECT_TIMEOUT_MS', LIMITS.heartbeat_missed_ms),
    define('DIRECT_PATH_BYTES', LIMITS.socket_path_max_bytes),
    define('DIRECT_DATA_MAX', LIMITS.p11_chunk_max_bytes),
    define('MECHANISMS_MAX', LIMITS.p11_mechanisms_max),
    define('TOKEN_PIN_MIN', LIMITS.partition_pin_min_bytes),
    define('TOKEN_PIN_MAX', LIMITS.partition_pin_max_bytes),
    define('WORK_TIMEOUT_MS', LIMITS.work_answer_timeout_ms),
    '#ifndef CALL_TIMEOUT_MS',
    define('CALL_TIMEOUT_MS', LIMITS.p11_module_timeout_ms),
    '#endif',
    '#ifndef DIRECT_AFTER',
    define('DIRECT_AFTER', LIMITS.direct_after_uses),
    '#endif',
    ...Object.entries({ CKA, CKF, CKM, CKO, CKR }).flatMap(([prefix, constants]) =>
      Object.entries(constants).map(([name, value]) => define(`${prefix}_${name}`, hex(value))),
    ),
    ...Object.entries(WATCH_CONSTANTS).map(([name, value]) => define(name, value)),
    'enum call_id {',
    ...NAMES.map((name) => `  CALL_${name} = ${P11_CALLS[name].id},`),
    '};',
    '#endif\n',
  ].join('\n');
}

/** Generates `tables.c`: call signatures, attribute kinds and parameter layouts. */
export function tablesSource(): string {
  return [
    NOTICE,
    '#include <stddef.h>',
    '#include "tables.h"\n',
    'const struct call_format CALL_FORMATS[] = {',
    ...NAMES.map(formatCall),
    '};\n',
    ...watchTable(),
    ...attributeTable(),
    ...parameterTables(),
  ].join('\n');
}

function formatCall(name: P11CallName): string {
  const { id, request, response, added, sizes } = P11_CALLS[name];
  const inSession = CALLS_WITHOUT_SESSION.has(name) ? 'false' : 'true';
  const reply: string = response + added;
  return `  [${id}] = {"${request}", "${reply}", {${sizes.join(', ') || '0'}}, ${inSession}},`;
}

const byNumber = ([a]: readonly [number, unknown], [b]: readonly [number, unknown]): number =>
  a - b;

function attributeTable(): string[] {
  const rows = [...ATTRIBUTE_KINDS].sort(byNumber);
  return [
    'const struct attribute_format ATTRIBUTE_FORMATS[] = {',
    ...rows.map(([type, kind]) => `  {${hex(type)}, ATTRIBUTE_${kind.toUpperCase()}},`),
    '};',
    `const size_t ATTRIBUTE_FORMATS_COUNT = ${rows.length};\n`,
  ];
}

function parameterTables(): string[] {
  const kinds = Object.keys(LAYOUTS) as ParameterKind[];
  const declared: string[] = [];
  const rows = kinds.flatMap((kind) => {
    const { code, members } = PARAMETER_FORMATS[kind];
    return LAYOUTS[kind].map((layout) => {
      const name = `${layoutName(layout) || kind}_FIELDS`;
      return `  ${layoutRow({ layout, members, code, name }, declared)},`;
    });
  });
  const mechanisms = [...MECHANISM_PARAMETERS].sort(byNumber);
  return [
    ...declared,
    'const struct layout PARAMETER_LAYOUTS[] = {',
    ...rows,
    '};',
    `const size_t PARAMETER_LAYOUTS_COUNT = ${rows.length};\n`,
    `const unsigned char PARAMETER_BYTES = ${PARAMETER_FORMATS.bytes.code};`,
    'const struct mechanism_format MECHANISM_FORMATS[] = {',
    ...mechanisms.map(formatMechanism),
    '};',
    `const size_t MECHANISM_FORMATS_COUNT = ${mechanisms.length};\n`,
  ];
}

const formatMechanism = ([type, kind]: readonly [number, ParameterKind]): string =>
  `  {${hex(type)}, ${PARAMETER_FORMATS[kind].code}, ${isIgnoredBySoftHsm(type, kind)}},`;

interface Row {
  readonly layout: Layout | ItemLayout;
  readonly members: readonly P11Field[];
  readonly code: number;
  readonly name: string;
}

/** Generates one `struct layout`. The tables that it refers to are added to `declared`. */
function layoutRow({ layout, members, code, name }: Row, declared: string[]): string {
  const specs = layout.members.split(' ');
  const zeros = specs.filter((spec) => spec.startsWith('!'));
  const own = specs.filter((spec) => !spec.startsWith('!'));
  if (own.length !== members.length)
    throw new Error(`the layout ${name} does not have the fields of its parameter`);
  const rows = own.map((spec, i) => fieldRow(layout, members[i] as P11Field, spec, declared));
  rows.push(...zeros.map((spec) => `{FIELD_ZERO, ${offset(layout, spec.slice(1))}, 0, NULL}`));
  const text = `static const struct field ${name}[] = {\n  ${rows.join(',\n  ')}};\n`;
  if (!declared.includes(text)) declared.push(text);
  const size = layout.struct ? `sizeof(${layout.struct})` : '0';
  const number = 'number' in layout ? layout.number : 0;
  return `{${number}, ${size}, ${code}, ${rows.length}, ${name}}`;
}

/**
 * The name includes the item types, because one struct can have several layouts that differ only in
 * those.
 */
const layoutName = ({ struct, items = [] }: Layout): string =>
  [struct, ...items.map(({ number }) => number)].join('_');

const offset = ({ struct }: Layout | ItemLayout, member: string): string =>
  struct ? `offsetof(${struct}, ${member})` : '0';

/**
 * Generates one `struct field`: its kind, its offset, the offset of its length, and the layout
 * that it refers to.
 */
function fieldRow(
  layout: Layout | ItemLayout,
  field: P11Field,
  spec: string,
  declared: string[],
): string {
  const row = (format: string, ...rest: (string | number)[]): string =>
    `{FIELD_${format}, ${[...rest, 0, 0].slice(0, 2).join(', ')}, ${String(rest[2] ?? 'NULL')}}`;
  const [at = '', length = ''] = spec.replace('~', '').split(':');
  if (spec === '-') return row(field.as === 'flag' ? 'NO_FLAG' : 'NO_ULONG');
  if (spec === '*') return row('WHOLE');
  if (spec.endsWith('[]')) {
    const name = at.slice(0, -2);
    return row('INLINE', offset(layout, name), `sizeof(((${layout.struct} *)0)->${name})`);
  }
  const offsets = [offset(layout, at), length ? offset(layout, length) : 0];
  switch (field.as) {
    case 'ulong':
      return row('ULONG', ...offsets);
    case 'flag':
      return row('FLAG', ...offsets);
    case 'choice':
      return row('CHOICE', offset(layout, at), field.of.length);
    case 'bytes':
    case 'bytesOrNull':
      return row(spec.endsWith('~') ? 'RETURNED' : 'BYTES', ...offsets);
    case 'struct':
      return row('STRUCT', ...offsets, innerTable(layout as Layout, field.of, declared));
    case 'list': {
      const format = (layout as Layout).isLabelled ? 'LABELLED' : 'LIST';
      return row(format, ...offsets, itemTable(layout as Layout, field.of, declared));
    }
  }
}

function innerTable({ inner }: Layout, members: readonly P11Field[], declared: string[]): string {
  if (!inner) throw new Error('a field points to a struct that has no layout');
  const row = layoutRow(
    { layout: inner, members, code: 0, name: `${inner.struct}_FIELDS` },
    declared,
  );
  return declare(`${inner.struct}_INNER`, [row], declared);
}

/** Generates the layouts of a list's items, terminated by an entry with number 0. */
function itemTable(layout: Layout, variants: readonly P11Variant[], declared: string[]): string {
  const rows = (layout.items ?? []).map((item) => {
    const variant = variants.find(({ type }) => type === item.type);
    if (!variant) throw new Error(`${layout.struct} has no item ${item.type}`);
    const { code, members } = variant;
    const name = `${item.struct ?? 'ITEM_BYTES'}_FIELDS`;
    return layoutRow({ layout: item, members, code, name }, declared);
  });
  return declare(`${layoutName(layout)}_ITEMS`, [...rows, '{0, 0, 0, 0, NULL}'], declared);
}

function declare(name: string, rows: readonly string[], declared: string[]): string {
  const text = `static const struct layout ${name}[] = {\n  ${rows.join(',\n  ')}};\n`;
  if (!declared.includes(text)) declared.push(text);
  return name;
}
