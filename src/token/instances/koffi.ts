import { createRequire } from 'node:module';
import type * as Koffi from 'koffi';

/**
 * The FFI library. Unlike pkcs11js, it passes any template, parameter or NULL buffer through
 * unchanged. Only the partition code imports this file, so HSMs that serve no partitions never load
 * it.
 */
export const koffi = createRequire(import.meta.url)('koffi') as typeof Koffi;

// asynchronous calls need a large stack, because key generation runs OpenSSL on it
koffi.config({ ...koffi.config(), async_stack_size: 1 << 20 });
