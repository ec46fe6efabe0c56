// The attribute tables of AWS's PKCS #11 library (AWS CloudHSM User Guide, "PKCS #11 library
// attributes tables"). docs/reference/cloudhsm-rules.md lists the cells that differ from the
// guide's.
import { CKA } from '../../../core/pkcs11.js';
import type { ObjectClass } from '../../../protocol/hsm/objects.js';

/** What selects the column of a key in a table. */
export type KeyCategory =
  | `${'ec' | 'rsa' | 'mldsa'}-${'priv' | 'pub'}`
  | 'aes'
  | 'des3'
  | 'generic';

const LEGEND = {
  y: 'allowed',
  '!': 'required',
  /** may be given, but only as true */
  t: 'true-only',
  r: 'read-only',
  '-': 'refused',
} as const;

/** `unknown`: no table has a row for the attribute. */
export type Cell = (typeof LEGEND)[keyof typeof LEGEND] | 'unknown';

export type Column = ReadonlyMap<number, Cell>;
type Table = ReadonlyMap<KeyCategory, Column>;

/** Parses a line of column names and a line for each attribute that some column does not refuse. */
function parseTable(text: string): Table {
  const lines = text.trim().split('\n');
  const [kinds = [], ...rows] = lines.map((line) => line.trim().split(/ +/));
  const readColumn = (at: number): Column =>
    new Map(
      rows.map(([name, ...symbols]) => [
        CKA[name as keyof typeof CKA],
        LEGEND[symbols[at] as keyof typeof LEGEND],
      ]),
    );
  return new Map(kinds.map((kind, at) => [kind as KeyCategory, readColumn(at)]));
}

/** C_GenerateKeyPair */
const GENERATE_PAIR = parseTable(`
                        ec-priv ec-pub rsa-priv rsa-pub mldsa-priv mldsa-pub
  CLASS                    y      y       y        y        y          y
  KEY_TYPE                 y      y       y        y        y          y
  LABEL                    y      y       y        y        y          y
  ID                       y      y       y        y        y          y
  LOCAL                    r      r       r        r        r          r
  TOKEN                    y      y       y        y        y          y
  PRIVATE                  t      t       t        t        t          t
  MODIFIABLE               y      y       y        y        y          y
  DESTROYABLE              y      y       y        y        y          y
  ENCRYPT                  -      y       -        y        -          -
  DECRYPT                  y      -       y        -        -          -
  DERIVE                   y      y       y        y        -          -
  SIGN                     y      -       y        -        y          -
  VERIFY                   -      y       -        y        -          y
  WRAP                     -      y       -        y        -          -
  UNWRAP                   y      -       y        -        -          -
  WRAP_TEMPLATE            -      y       -        y        -          -
  UNWRAP_TEMPLATE          y      -       y        -        -          -
  TRUSTED                  -      y       -        y        -          y
  WRAP_WITH_TRUSTED        y      -       y        -        y          -
  SENSITIVE                t      -       t        -        t          -
  ALWAYS_SENSITIVE         r      -       r        -        -          -
  EXTRACTABLE              y      -       y        -        y          -
  NEVER_EXTRACTABLE        r      -       r        -        -          -
  MODULUS_BITS             -      -       -        !        -          -
  PUBLIC_EXPONENT          -      -       -        !        -          -
  EC_PARAMS                -      !       -        -        -          -
  CHECK_VALUE              r      r       r        r        -          -
  CLOUDHSM_PARAMETER_SET   -      -       -        -        y          y
`);

/** C_GenerateKey */
const GENERATE = parseTable(`
                        aes des3 generic
  CLASS                  y   y      y
  KEY_TYPE               y   y      y
  LABEL                  y   y      y
  ID                     y   y      y
  LOCAL                  r   r      r
  TOKEN                  y   y      y
  PRIVATE                t   t      t
  MODIFIABLE             y   y      y
  DESTROYABLE            y   y      y
  ENCRYPT                y   y      -
  DECRYPT                y   y      -
  DERIVE                 y   y      y
  SIGN                   y   y      y
  VERIFY                 y   y      y
  WRAP                   y   y      -
  UNWRAP                 y   y      -
  WRAP_TEMPLATE          y   y      -
  UNWRAP_TEMPLATE        y   y      -
  TRUSTED                y   y      -
  WRAP_WITH_TRUSTED      y   y      y
  SENSITIVE              t   t      t
  EXTRACTABLE            y   y      y
  NEVER_EXTRACTABLE      r   r      r
  VALUE_LEN              !   -      !
  CHECK_VALUE            r   r      r
`);

/** C_CreateObject */
const CREATE = parseTable(`
                        ec-priv ec-pub rsa-priv rsa-pub aes des3 generic
  CLASS                    !      !       !        !     !   !      !
  KEY_TYPE                 !      !       !        !     !   !      !
  LABEL                    y      y       y        y     y   y      y
  ID                       y      y       y        y     y   y      y
  LOCAL                    r      r       r        r     r   r      r
  TOKEN                    y      y       y        y     y   y      y
  PRIVATE                  t      t       t        t     t   t      t
  MODIFIABLE               y      y       y        y     y   y      y
  DESTROYABLE              y      y       y        y     y   y      y
  ENCRYPT                  -      -       -        y     y   y      -
  DECRYPT                  -      -       y        -     y   y      -
  DERIVE                   y      y       y        y     y   y      y
  SIGN                     y      -       y        -     y   y      y
  VERIFY                   -      y       -        y     y   y      y
  WRAP                     -      -       -        y     y   y      -
  UNWRAP                   -      -       y        -     y   y      -
  WRAP_TEMPLATE            -      y       -        y     y   y      -
  UNWRAP_TEMPLATE          y      -       y        -     y   y      -
  TRUSTED                  -      y       -        y     y   y      -
  WRAP_WITH_TRUSTED        y      -       y        -     y   y      y
  SENSITIVE                t      -       t        -     t   t      t
  ALWAYS_SENSITIVE         r      -       r        -     r   r      r
  EXTRACTABLE              y      -       y        -     y   y      y
  NEVER_EXTRACTABLE        r      -       r        -     r   r      r
  MODULUS                  -      -       !        !     -   -      -
  PUBLIC_EXPONENT          -      -       !        !     -   -      -
  PRIVATE_EXPONENT         -      -       !        -     -   -      -
  PRIME_1                  -      -       y        -     -   -      -
  PRIME_2                  -      -       y        -     -   -      -
  EXPONENT_1               -      -       y        -     -   -      -
  EXPONENT_2               -      -       y        -     -   -      -
  COEFFICIENT              -      -       y        -     -   -      -
  EC_PARAMS                !      !       -        -     -   -      -
  EC_POINT                 -      !       -        -     -   -      -
  VALUE                    !      -       -        -     !   !      !
  CHECK_VALUE              r      r       r        r     r   r      r
`);

/** C_UnwrapKey */
const UNWRAP = parseTable(`
                        ec-priv rsa-priv aes des3 generic
  CLASS                    !       !      !   !      !
  KEY_TYPE                 !       !      !   !      !
  LABEL                    y       y      y   y      y
  ID                       y       y      y   y      y
  LOCAL                    r       r      r   r      r
  TOKEN                    y       y      y   y      y
  PRIVATE                  t       t      t   t      t
  MODIFIABLE               y       y      y   y      y
  DESTROYABLE              y       y      y   y      y
  ENCRYPT                  -       -      y   y      -
  DECRYPT                  -       y      y   y      -
  DERIVE                   y       y      y   y      y
  SIGN                     y       y      y   y      y
  VERIFY                   -       -      y   y      y
  WRAP                     -       -      y   y      -
  UNWRAP                   -       y      y   y      -
  WRAP_TEMPLATE            -       -      y   y      -
  UNWRAP_TEMPLATE          y       y      y   y      -
  TRUSTED                  -       -      y   y      -
  WRAP_WITH_TRUSTED        y       y      y   y      y
  SENSITIVE                t       t      t   t      t
  ALWAYS_SENSITIVE         r       r      r   r      r
  EXTRACTABLE              y       y      y   y      y
  NEVER_EXTRACTABLE        r       r      r   r      r
  CHECK_VALUE              r       r      r   r      r
`);

/** C_DeriveKey */
const DERIVE = parseTable(`
                        aes des3 generic
  CLASS                  !   !      !
  KEY_TYPE               !   !      !
  LABEL                  y   y      y
  ID                     y   y      y
  LOCAL                  r   r      r
  TOKEN                  y   y      y
  PRIVATE                t   t      t
  MODIFIABLE             y   y      y
  DESTROYABLE            y   y      y
  ENCRYPT                y   y      -
  DECRYPT                y   y      -
  DERIVE                 y   y      y
  SIGN                   y   y      y
  VERIFY                 y   y      y
  WRAP                   y   y      -
  UNWRAP                 y   y      -
  WRAP_TEMPLATE          y   y      -
  UNWRAP_TEMPLATE        y   y      -
  TRUSTED                y   y      -
  WRAP_WITH_TRUSTED      y   y      y
  SENSITIVE              t   t      t
  ALWAYS_SENSITIVE       r   r      r
  EXTRACTABLE            y   y      y
  NEVER_EXTRACTABLE      r   r      r
  VALUE_LEN              !   -      !
  CHECK_VALUE            r   r      r
`);

/** C_GetAttributeValue. A sensitive value counts as allowed here, and the HSM withholds it. */
const READ = parseTable(`
                        ec-priv ec-pub rsa-priv rsa-pub mldsa-priv mldsa-pub aes des3 generic
  CLASS                    y      y       y        y        y          y      y   y      y
  KEY_TYPE                 y      y       y        y        y          y      y   y      y
  LABEL                    y      y       y        y        y          y      y   y      y
  ID                       y      y       y        y        y          y      y   y      y
  LOCAL                    y      y       y        y        y          y      y   y      y
  TOKEN                    y      y       y        y        y          y      y   y      y
  PRIVATE                  y      y       y        y        y          y      y   y      y
  MODIFIABLE               y      y       y        y        y          y      y   y      y
  DESTROYABLE              y      y       y        y        y          y      y   y      y
  ENCRYPT                  -      -       -        y        -          -      y   y      -
  DECRYPT                  -      -       y        -        -          -      y   y      -
  DERIVE                   y      y       y        y        -          -      y   y      y
  SIGN                     y      -       y        -        y          -      y   y      y
  SIGN_RECOVER             -      -       y        -        -          -      -   -      -
  VERIFY                   -      y       -        y        -          y      y   y      y
  VERIFY_RECOVER           -      -       -        y        -          -      -   -      -
  WRAP                     -      -       -        y        -          -      y   y      -
  UNWRAP                   -      -       y        -        -          -      y   y      -
  WRAP_TEMPLATE            -      y       -        y        -          -      y   y      -
  UNWRAP_TEMPLATE          y      -       y        -        -          -      y   y      -
  TRUSTED                  -      y       -        y        -          y      y   y      y
  WRAP_WITH_TRUSTED        y      -       y        -        y          -      y   y      y
  SENSITIVE                y      -       y        -        y          -      y   y      y
  ALWAYS_SENSITIVE         y      y       y        y        y          y      y   y      y
  EXTRACTABLE              y      -       y        -        y          -      y   y      y
  NEVER_EXTRACTABLE        y      -       y        -        y          y      y   y      y
  MODULUS                  -      -       y        y        -          -      -   -      -
  MODULUS_BITS             -      -       -        y        -          -      -   -      -
  PUBLIC_EXPONENT          -      -       y        y        -          -      -   -      -
  PRIVATE_EXPONENT         -      -       y        -        -          -      -   -      -
  PRIME_1                  -      -       y        -        -          -      -   -      -
  PRIME_2                  -      -       y        -        -          -      -   -      -
  EXPONENT_1               -      -       y        -        -          -      -   -      -
  EXPONENT_2               -      -       y        -        -          -      -   -      -
  COEFFICIENT              -      -       y        -        -          -      -   -      -
  EC_PARAMS                y      y       -        -        -          -      -   -      -
  EC_POINT                 -      y       -        -        -          -      -   -      -
  VALUE                    y      -       -        -        -          -      y   y      y
  VALUE_LEN                -      -       -        -        -          -      y   -      y
  CHECK_VALUE              y      y       y        y        -          -      y   y      -
  CLOUDHSM_PARAMETER_SET   -      -       -        -        y          y      -   -      -
`);

const TABLES = {
  C_GenerateKeyPair: GENERATE_PAIR,
  C_GenerateKey: GENERATE,
  C_CreateObject: CREATE,
  C_UnwrapKey: UNWRAP,
  C_DeriveKey: DERIVE,
  C_GetAttributeValue: READ,
} as const;

export type TableName = keyof typeof TABLES;

/** @returns undefined if the call does not take this kind of key */
export const findColumn = (call: TableName, kind: KeyCategory | undefined): Column | undefined =>
  kind && TABLES[call].get(kind);

/** The table for reading has a row for every attribute that the library knows. */
const KNOWN: ReadonlySet<number> = new Set(READ.get('aes')?.keys());

export const getCell = (column: Column, type: number): Cell =>
  column.get(type) ?? (KNOWN.has(type) ? 'refused' : 'unknown');

const KINDS: Readonly<Record<string, KeyCategory>> = {
  'private-key ec': 'ec-priv',
  'public-key ec': 'ec-pub',
  'private-key rsa': 'rsa-priv',
  'public-key rsa': 'rsa-pub',
  'private-key ml-dsa': 'mldsa-priv',
  'public-key ml-dsa': 'mldsa-pub',
  'secret-key aes': 'aes',
  'secret-key des3': 'des3',
  'secret-key generic-secret': 'generic',
};

export const findKeyCategory = (
  of: ObjectClass,
  type: string | undefined,
): KeyCategory | undefined => KINDS[`${of} ${type}`];
