import { createRequire } from 'node:module';
import { KeyspanError } from '../errors.js';
import { isTruncated } from './truncated-library.js';

/**
 * Loads one of the optional dependencies, which have a binary for each platform.
 * @throws KeyspanError KeyspanConfig if it was left out, is damaged, or is for another platform
 */
export function loadOptionalPackage(name: string): unknown {
  const dlopen = process.dlopen.bind(process);
  // a package may try other binaries next, and then report only the last failure
  let truncation: Error | undefined;
  // only the package knows which of its files it will load
  process.dlopen = (module, path, ...flags) => {
    if (!isTruncated(path)) return dlopen(module, path, ...flags);
    truncation ??= new Error(`${path} is truncated`);
    throw truncation;
  };
  try {
    return createRequire(import.meta.url)(name);
  } catch (cause) {
    const [reason] = (truncation ?? (cause as Error)).message.split('\n');
    const message =
      `The package ${name} cannot be loaded (${reason}). ` +
      'Install Keyspan again on this machine, with its optional dependencies.';
    throw new KeyspanError('KeyspanConfig', message, { cause });
  } finally {
    process.dlopen = dlopen;
  }
}

/** The part of koffi that its binary offers without its JavaScript. */
export interface Koffi {
  load(library: null): { func(declaration: string): (...values: unknown[]) => unknown };
  errno(): number;
}

/** Loads the binary of koffi, which calls C functions. */
export const loadKoffiBinary = (): Koffi =>
  loadOptionalPackage(`@koromix/koffi-${process.platform}-${process.arch}`) as Koffi;
