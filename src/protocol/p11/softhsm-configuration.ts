/** An application's configuration of SoftHSM2, as the module sends it in C_Initialize. */
export interface SoftHsmConfiguration {
  /** the file's content */
  readonly text: Uint8Array;
  /** the application's working directory, with one character for each byte */
  readonly cwd: string;
  readonly umask: number;
}

/**
 * Replaces p11-kit's handshake in the module that is loaded in SoftHSM2's place. Five fields follow
 * it, each after a NUL: the connection's name, that of the parent process's or nothing, the umask
 * in octal, the working directory, and the configuration's path. If that file can be read, another
 * NUL and its content follow.
 */
export const SOFTHSM_HANDSHAKE = 'KEYSPAN-SOFTHSM-1';

export interface SoftHsmHandshake extends Omit<SoftHsmConfiguration, 'text'> {
  readonly name: string;
  readonly parent: string;
  readonly path: string;
  /** absent if the file could not be read */
  readonly text?: Uint8Array;
}

/** @returns undefined for any other handshake */
export function readSoftHsmHandshake(handshake: Uint8Array | null): SoftHsmHandshake | undefined {
  const fields = Buffer.from(handshake ?? [])
    .toString('latin1')
    .split('\0');
  if (fields[0] !== SOFTHSM_HANDSHAKE) return undefined;
  const [, name = '', parent = '', umask = '', cwd = '', path = ''] = fields;
  const text = fields.length > 6 && { text: Buffer.from(fields.slice(6).join('\0'), 'latin1') };
  return { name, parent, umask: parseInt(umask, 8) & 0o777, cwd, path: decode(path), ...text };
}

/** A path need not be UTF-8, so those of a configuration have one character for each byte. */
export const pathBytes = (path: string): Buffer => Buffer.from(path, 'latin1');

const decode = (field: string): string => pathBytes(field).toString();

/** Unlike `trim`, this keeps the byte 0xa0, which ends the UTF-8 of `à`. */
const trimAscii = (text: string): string => /[^\t-\r ](.*[^\t-\r ])?/s.exec(text)?.[0] ?? '';

type PathSettings = { 'directories.tokendir': string; 'log.file'?: string };

/** Reads the settings that are paths, by SoftHSM2's rules (see `pathBytes`). */
export function readPathSettings(text: Uint8Array): PathSettings {
  const paths: PathSettings = { 'directories.tokendir': '/var/lib/softhsm/tokens' };
  for (const line of Buffer.from(text).toString('latin1').split('\n')) {
    const parts = line
      .replace(/[#\r].*/s, '')
      .split('=')
      .filter(Boolean);
    const [name, value] = parts.map((part) => trimAscii(part));
    if (value && (name === 'directories.tokendir' || name === 'log.file')) paths[name] = value;
  }
  return paths;
}
