import { createRequire } from 'node:module';
import type * as Koffi from 'koffi';

/**
 * The FFI library. Unlike pkcs11js it passes any template, parameter and NULL buffer as it is. Only
 * the code for partitions imports this file, so other HSMs never load it.
 */
export const koffi = createRequire(import.meta.url)('koffi') as typeof Koffi;

// key generation runs OpenSSL on this stack
koffi.config({ ...koffi.config(), async_stack_size: 1 << 20 });
