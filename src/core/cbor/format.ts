// The subset of CBOR (RFC 8949) that messages, records and stored values need: numbers, strings,
// bytes, arrays, maps with string keys, true, false, null and undefined. Integer keys can be
// written from a Map and are read back as strings. AWS's protocol adds times and chunked strings.
//
// A peer cannot make the decoder do work out of proportion to the input: there are no shared values
// or classes, tags are accepted only on maps and numbers, and nesting is limited.
//
// `cborg` is as safe, but a request is encoded and decoded four times each. With that library,
// Encrypt over WebSocket reaches 30 % fewer requests a second (`scripts/bench encrypt`).

/** Maximum nesting of arrays and maps; Keyspan's own messages need five levels. */
export const DEPTH_MAX = 64;
/** Maximum number of strings and chunks in a request to AWS, each of which takes time to check. */
export const STRINGS_MAX = 16_384;
export const MAJOR = { uint: 0, negative: 1, bytes: 2, text: 3, list: 4, map: 5, tag: 6 } as const;
export const SIMPLE = {
  false: 0xf4,
  true: 0xf5,
  null: 0xf6,
  undefined: 0xf7,
  float64: 0xfb,
} as const;
export const FLOAT16 = 25;
export const FLOAT32 = 26;
export const FLOAT64 = 27;
export const INDEFINITE = 31;
export const BREAK = 0xff;
/** The tag of a time in seconds since 1970. */
export const TIME_TAG = 1;
/** The tag that other encoders put before a JavaScript Map. */
export const MAP_TAG = 259;
/**
 * Integers wider than 64 bits are decoded up to a maximum length, so that the request fails with a
 * type error instead of a parse error.
 */
export const BIG_INTEGER_TAG = 2;
export const BIG_NEGATIVE_TAG = 3;
export const BIG_INTEGER_MAX_BYTES = 23;
export const UINT32 = 2 ** 32;
