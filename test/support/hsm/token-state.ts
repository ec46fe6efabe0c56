import { CKA } from '../../../src/core/pkcs11.js';
import { DataListing, type ListedData } from '../../../src/hsm/token/data-listing.js';
import { iterateKeys, tryReadAttributes, type ListedKey } from '../../../src/hsm/token/objects.js';
import type { Token } from '../../../src/hsm/token/token.js';

const CKS_RW_USER_FUNCTIONS = 3;

/** The token's keys. An unreadable key has an empty label. */
export const listKeys = (token: Token): (ListedKey & { label: string })[] =>
  Array.from(iterateKeys(token), (key) => {
    const [label = ''] = tryReadAttributes(token, key.handle, [CKA.LABEL]) ?? [];
    return { ...key, label: label.toString() };
  });

/** The data objects of one application. */
export const listData = (token: Token, application: string): readonly ListedData[] =>
  new DataListing(token).take(application);

/** Whether the module says that this process is logged in as the token's user. */
export const isLoggedIn = (token: Token): boolean =>
  token.info.initialized &&
  token.cryptoki.C_GetSessionInfo(token.anchor).state === CKS_RW_USER_FUNCTIONS;
