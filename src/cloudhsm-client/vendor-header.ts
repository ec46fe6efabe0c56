// Generates the header of CloudHSM's vendor constants from the tables that the library uses.
import { HASH_NAMES, HASHES } from '../core/cryptography/hashes.js';
import { getCkp, ML_DSA_SETS } from '../core/cryptography/post-quantum.js';
import { CKA, CKM } from '../core/pkcs11.js';
import { CLOUDHSM_KDF_TYPES } from '../pkcs11/module/layouts.js';
import type { ClientFiles } from './installed-files.js';

type Constant = readonly [name: string, value: number];

const VENDOR_DEFINED = 0x8000_0000;

/** The structs in `messages/parameters.h` of the module, under the names that AWS gives them. */
const STRUCTS = {
  CK_SP800_108_COUNTER_FORMAT: ['CK_ULONG ulWidthInBits'],
  CK_SP800_108_DKM_LENGTH_FORMAT: ['CK_ULONG dkmLengthMethod', 'CK_ULONG ulWidthInBits'],
  CK_PRF_DATA_PARAM: ['CK_PRF_DATA_TYPE type', 'CK_VOID_PTR pValue', 'CK_ULONG ulValueLen'],
  CK_SP800_108_KDF_PARAMS: [
    'CK_PRF_TYPE prftype',
    'CK_ULONG ulNumberOfDataParams',
    'CK_PRF_DATA_PARAM_PTR pDataParams',
  ],
};

const EDDSA_PARAMS = ['CK_BBOOL phFlag', 'CK_ULONG ulContextDataLen', 'CK_BYTE_PTR pContextData'];

const define = (constants: readonly Constant[]): string =>
  constants.map(([name, value]) => `#define ${name} 0x${value.toString(16)}UL`).join('\n');

const listVendorConstants = (prefix: string, table: Readonly<Record<string, number>>): Constant[] =>
  Object.entries(table)
    .filter(([name]) => name.startsWith('CLOUDHSM_'))
    .map(([name, value]) => [`${prefix}_${name}`, value]);

const declareStruct = ([name, members]: readonly [string, readonly string[]]): string =>
  `typedef struct ${name} {\n${members.map((member) => `  ${member};\n`).join('')}} ${name};\n` +
  `typedef ${name} *${name}_PTR;`;

const formatHeader = (): string => `/*
 * CloudHSM's vendor definitions, as Keyspan's library understands them. This is not AWS's header.
 * Compile against AWS's header before you run a program on CloudHSM.
 */
#ifndef CLOUDHSM_PKCS11_VENDOR_DEFS_H
#define CLOUDHSM_PKCS11_VENDOR_DEFS_H

#ifndef CKM_VENDOR_DEFINED
#include "pkcs11.h"
#endif

${define(listVendorConstants('CKM', CKM))}

/* The counter-mode KDF predates PKCS #11 3.0, which has other numbers and structs for it. */
#define CKM_SP800_108_COUNTER_KDF CKM_CLOUDHSM_SP800_108_COUNTER_KDF
${define(Object.entries(CLOUDHSM_KDF_TYPES))}
#define SP800_108_DKM_LENGTH_SUM_OF_KEYS 1
#define SP800_108_DKM_LENGTH_SUM_OF_SEGMENTS 2

typedef CK_ULONG CK_PRF_DATA_TYPE;
typedef CK_MECHANISM_TYPE CK_PRF_TYPE;

${Object.entries(STRUCTS).map(declareStruct).join('\n\n')}

/* The parameter of CKM_CLOUDHSM_EDDSA is that of PKCS #11 3.0. */
#if CRYPTOKI_VERSION_MAJOR < 3
${declareStruct(['CK_EDDSA_PARAMS', EDDSA_PARAMS])}
#endif

/* AWS publishes only the names of the following constants, so its numbers may differ. */
${define(listKdfs())}
${define(listVendorConstants('CKA', CKA))}
${define(ML_DSA_SETS.map((set) => [`CKP_CLOUDHSM_${set}`, getCkp(set)]))}

typedef CK_ULONG CK_CLOUDHSM_ML_DSA_PARAMETER_SET_TYPE;

#endif
`;

const listKdfs = (): Constant[] =>
  HASH_NAMES.map((hash) => [
    `CKD_CLOUDHSM_X963_${hash.toUpperCase()}_KDF`,
    VENDOR_DEFINED + HASHES[hash].kdf,
  ]);

export const listHeaders = (): ClientFiles => ({
  'include/pkcs11/cloudhsm_pkcs11_vendor_defs.h': { content: formatHeader(), mode: 0o644 },
});
