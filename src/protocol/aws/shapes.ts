/**
 * Shapes describe the fields of AWS requests. TypeScript types are derived from them, and parser.ts
 * validates against them.
 */
export type Shape =
  | StringShape
  | IntegerShape
  | BooleanShape
  | TimestampShape
  | BlobShape
  | ListShape
  | MapShape
  | StructureShape;

export interface StringShape<V extends string = string> {
  readonly kind: 'string';
  /** lengths in UTF-16 code units */
  readonly min?: number;
  readonly max?: number;
  readonly pattern?: Pattern;
  readonly values?: readonly V[];
  /** the enum as AWS's validation message prints it, if that differs from `values` */
  readonly printedValues?: readonly string[];
  /** whether errors must not quote the value */
  readonly secret?: boolean;
  /** whether logs must not quote the value, although AWS's errors do */
  readonly unlogged?: boolean;
}

export interface IntegerShape {
  readonly kind: 'integer';
  readonly min?: number;
  readonly max?: number;
}

export interface BooleanShape {
  readonly kind: 'boolean';
}

/** seconds since 1970, with fractions */
export interface TimestampShape {
  readonly kind: 'timestamp';
}

export interface BlobShape {
  readonly kind: 'blob';
  /** lengths in bytes */
  readonly min?: number;
  readonly max?: number;
  /** errors do not even say that its value is null */
  readonly secret?: boolean;
}

export interface ListShape<S extends Shape = Shape> {
  readonly kind: 'list';
  readonly of: S;
  readonly min?: number;
  readonly max?: number;
}

export interface MapShape<S extends Shape = Shape> {
  readonly kind: 'map';
  /** constraints on the keys; if absent, any key is allowed */
  readonly key?: StringShape;
  /** the shape of the values; if absent, they are unconstrained strings (EncryptionContextType) */
  readonly of?: S;
  /** the maximum number of pairs */
  readonly max?: number;
}

export interface StructureShape<M extends Fields = Fields> {
  readonly kind: 'structure';
  readonly members: M;
}

export type Field = Shape & { readonly required?: true };
export interface Fields {
  readonly [name: string]: Field;
}

/** A regular expression, and its text in AWS's messages. */
export interface Pattern {
  readonly text: string;
  readonly regexp: RegExp;
  /** a service-specific message for a mismatch */
  readonly refusal?: string | undefined;
}

/** A pattern that must match the whole value. */
export const pattern = (text: string, refusal?: string): Pattern => ({
  text,
  regexp: new RegExp(`^(?:${text})$`, 'u'),
  refusal,
});

/** A pattern that may match any part of the value. */
export const unanchored = (text: string): Pattern => ({ text, regexp: new RegExp(text, 'u') });

export const string = (bounds: Omit<StringShape, 'kind' | 'values'> = {}): StringShape => ({
  kind: 'string',
  ...bounds,
});
export const oneOf = <const V extends string>(...values: readonly V[]): StringShape<V> => ({
  kind: 'string',
  values,
});
export const printedAs = <V extends string>(
  shape: StringShape<V>,
  printedValues: readonly string[],
): StringShape<V> => ({ ...shape, printedValues });
export const integer = (bounds: Omit<IntegerShape, 'kind'> = {}): IntegerShape => ({
  kind: 'integer',
  ...bounds,
});
export const blob = (bounds: Omit<BlobShape, 'kind'> = {}): BlobShape => ({
  kind: 'blob',
  ...bounds,
});
export const list = <S extends Shape>(
  of: S,
  bounds: { readonly min?: number; readonly max?: number } = {},
): ListShape<S> => ({ kind: 'list', of, ...bounds });
export const structure = <M extends Fields>(fields: M): StructureShape<M> => ({
  kind: 'structure',
  members: fields,
});
export const required = <S extends Shape>(shape: S): S & { readonly required: true } => ({
  ...shape,
  required: true,
});
export const BOOLEAN: BooleanShape = { kind: 'boolean' };
export const TIMESTAMP: TimestampShape = { kind: 'timestamp' };
export const STRING_MAP: MapShape<StringShape> = { kind: 'map' };
export const map = <S extends Shape>(
  key: StringShape,
  of: S,
  bounds: { readonly max?: number } = {},
): MapShape<S> => ({ kind: 'map', key, of, ...bounds });

/** The type of a parsed value. */
export type ValueOf<S> =
  S extends StringShape<infer V>
    ? V
    : S extends IntegerShape | TimestampShape
      ? number
      : S extends BooleanShape
        ? boolean
        : S extends BlobShape
          ? Uint8Array
          : S extends ListShape<infer Of>
            ? readonly ValueOf<Of>[]
            : S extends MapShape<infer Of>
              ? ReadonlyMap<string, ValueOf<Of>>
              : S extends StructureShape<infer M>
                ? ParamsOf<M>
                : never;

type RequiredName<M> = { [K in keyof M]: M[K] extends { required: true } ? K : never }[keyof M];

export type ParamsOf<M> = { readonly [K in RequiredName<M>]: ValueOf<M[K]> } & {
  readonly [K in Exclude<keyof M, RequiredName<M>>]?: ValueOf<M[K]>;
};

/** The type of a value for clients: maps are plain objects, and blobs are `Bytes`. */
export type ResultOf<S, Bytes = Uint8Array> =
  S extends ListShape<infer Of>
    ? readonly ResultOf<Of, Bytes>[]
    : S extends MapShape<infer Of>
      ? { readonly [key: string]: ResultOf<Of, Bytes> }
      : S extends StructureShape<infer M>
        ? ResultFields<M, Bytes>
        : S extends BlobShape
          ? Bytes
          : ValueOf<S>;

/** The type of a structure for clients. */
export type ResultFields<M, Bytes = Uint8Array> = {
  readonly [K in RequiredName<M>]: ResultOf<M[K], Bytes>;
} & {
  readonly [K in Exclude<keyof M, RequiredName<M>>]?: ResultOf<M[K], Bytes> | undefined;
};
