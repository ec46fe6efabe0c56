// The decoder's blobs are views of a network buffer, which also holds other calls' results.

/** Copies bytes into an ArrayBuffer of their own, which the caller may read or transfer. */
export function copyBytes(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Like `Buffer.concat`, whose short results share a pool with the rest of the process. */
export function joinBytes(parts: readonly Uint8Array[]): Buffer<ArrayBuffer> {
  const joined = Buffer.concat(parts);
  return joined.buffer.byteLength === joined.length ? joined : copyBytes(joined);
}

/** Replaces each blob in a decoded result with a copy. */
export function detachBlobs(decoded: Record<string, unknown>): void {
  for (const name of Object.keys(decoded)) {
    const value = decoded[name];
    if (typeof value !== 'object' || value === null) continue;
    if (value instanceof Uint8Array) decoded[name] = copyBytes(value);
    else detachBlobs(value as Record<string, unknown>);
  }
}
