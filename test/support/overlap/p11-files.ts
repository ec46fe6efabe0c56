// The tables that each PKCS #11 file of test/overlap runs.
import { DERIVED_KEYS, ENCAPSULATED_KEYS, NEW_OBJECTS } from './p11-creation-tables.js';
import {
  createPinTable,
  LOG_IN_BY_NAME,
  ONE_KEY,
  ONE_PROGRAM,
  ONE_SOFTHSM_PROGRAM,
  SEARCHES,
  SESSIONS,
} from './p11-tables.js';
import { OFFICER, REINITIALIZATION, SLOTS, TOKEN_PINS } from './p11-token-tables.js';

export const P11_TABLES = {
  cloudhsm: [SEARCHES, ONE_PROGRAM, ONE_KEY, createPinTable(LOG_IN_BY_NAME)],
  creations: [SESSIONS, NEW_OBJECTS, DERIVED_KEYS, ENCAPSULATED_KEYS],
  softhsm: [
    ONE_SOFTHSM_PROGRAM,
    ONE_KEY,
    TOKEN_PINS,
    SESSIONS,
    NEW_OBJECTS,
    DERIVED_KEYS,
    OFFICER,
    REINITIALIZATION,
    SLOTS,
  ],
};
