import library from 'koffi';

/**
 * The FFI library. Unlike pkcs11js, it passes any template, parameter or NULL buffer through
 * unchanged. Only the partition code imports this file, so HSMs that serve no partitions never load
 * it.
 */
export const koffi = library;

// asynchronous calls need a large stack, because key generation runs OpenSSL on it
koffi.config({ ...koffi.config(), async_stack_size: 1 << 20 });
