import { closeSync, openSync, readSync } from 'node:fs';

/** The path of an executable's dynamic linker follows its ELF headers. */
const HEADER_BYTES = 4_096;

let platform: string | undefined;

/** Names the native files that fit this process: `linux-x64-glibc`, `darwin-arm64` and so on. */
export function currentPlatform(): string {
  const system = `${process.platform}-${process.arch}`;
  return (platform ??= process.platform === 'linux' ? `${system}-${detectLibc()}` : system);
}

/** `process.report` knows this too, but takes many milliseconds. */
function detectLibc(): 'glibc' | 'musl' {
  const header = Buffer.alloc(HEADER_BYTES);
  const file = openSync(process.execPath, 'r');
  try {
    readSync(file, header);
  } finally {
    closeSync(file);
  }
  return header.includes('/ld-musl-') ? 'musl' : 'glibc';
}
