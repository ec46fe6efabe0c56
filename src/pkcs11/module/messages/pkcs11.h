/* The types and functions of PKCS #11 2.40, 3.0 and 3.2 that the module uses. */
#ifndef PKCS11_H
#define PKCS11_H

typedef unsigned char CK_BYTE;
typedef unsigned char CK_BBOOL;
typedef unsigned char CK_UTF8CHAR;
typedef unsigned long CK_ULONG;
typedef CK_ULONG CK_RV;
typedef CK_ULONG CK_FLAGS;
typedef CK_ULONG CK_SLOT_ID;
typedef CK_ULONG CK_SESSION_HANDLE;
typedef CK_ULONG CK_OBJECT_HANDLE;
typedef CK_ULONG CK_USER_TYPE;
typedef CK_ULONG CK_MECHANISM_TYPE;
typedef CK_ULONG CK_ATTRIBUTE_TYPE;
typedef CK_BYTE *CK_BYTE_PTR;
typedef CK_ULONG *CK_ULONG_PTR;
typedef void *CK_VOID_PTR;

#define CK_UNAVAILABLE_INFORMATION (~0UL)
#define CK_FALSE 0
#define CK_TRUE 1

typedef struct {
  CK_BYTE major, minor;
} CK_VERSION;

typedef struct {
  CK_VERSION cryptokiVersion;
  CK_UTF8CHAR manufacturerID[32];
  CK_FLAGS flags;
  CK_UTF8CHAR libraryDescription[32];
  CK_VERSION libraryVersion;
} CK_INFO;

typedef struct {
  CK_UTF8CHAR slotDescription[64], manufacturerID[32];
  CK_FLAGS flags;
  CK_VERSION hardwareVersion, firmwareVersion;
} CK_SLOT_INFO;

typedef struct {
  CK_UTF8CHAR label[32], manufacturerID[32], model[16], serialNumber[16];
  CK_FLAGS flags;
  CK_ULONG ulMaxSessionCount, ulSessionCount, ulMaxRwSessionCount, ulRwSessionCount;
  CK_ULONG ulMaxPinLen, ulMinPinLen;
  CK_ULONG ulTotalPublicMemory, ulFreePublicMemory, ulTotalPrivateMemory, ulFreePrivateMemory;
  CK_VERSION hardwareVersion, firmwareVersion;
  CK_UTF8CHAR utcTime[16];
} CK_TOKEN_INFO;

typedef struct {
  CK_SLOT_ID slotID;
  CK_ULONG state;
  CK_FLAGS flags;
  CK_ULONG ulDeviceError;
} CK_SESSION_INFO;

typedef struct {
  CK_ATTRIBUTE_TYPE type;
  CK_VOID_PTR pValue;
  CK_ULONG ulValueLen;
} CK_ATTRIBUTE;

typedef struct {
  CK_MECHANISM_TYPE mechanism;
  CK_VOID_PTR pParameter;
  CK_ULONG ulParameterLen;
} CK_MECHANISM;

typedef struct {
  CK_ULONG ulMinKeySize, ulMaxKeySize;
  CK_FLAGS flags;
} CK_MECHANISM_INFO;

typedef struct {
  CK_RV (*CreateMutex)(CK_VOID_PTR *);
  CK_RV (*DestroyMutex)(CK_VOID_PTR);
  CK_RV (*LockMutex)(CK_VOID_PTR);
  CK_RV (*UnlockMutex)(CK_VOID_PTR);
  CK_FLAGS flags;
  CK_VOID_PTR pReserved;
} CK_C_INITIALIZE_ARGS;

typedef struct {
  CK_UTF8CHAR *pInterfaceName;
  CK_VOID_PTR pFunctionList;
  CK_FLAGS flags;
} CK_INTERFACE;

typedef CK_RV (*CK_NOTIFY)(CK_SESSION_HANDLE, CK_ULONG, CK_VOID_PTR);

typedef struct CK_FUNCTION_LIST CK_FUNCTION_LIST;

/* The functions of 2.40 in the order of their list: F(name, parameters). */
#define CK_FUNCTIONS(F) \
  F(C_Initialize, (CK_VOID_PTR)) \
  F(C_Finalize, (CK_VOID_PTR)) \
  F(C_GetInfo, (CK_INFO *)) \
  F(C_GetFunctionList, (CK_FUNCTION_LIST **)) \
  F(C_GetSlotList, (CK_BBOOL, CK_SLOT_ID *, CK_ULONG_PTR)) \
  F(C_GetSlotInfo, (CK_SLOT_ID, CK_SLOT_INFO *)) \
  F(C_GetTokenInfo, (CK_SLOT_ID, CK_TOKEN_INFO *)) \
  F(C_GetMechanismList, (CK_SLOT_ID, CK_MECHANISM_TYPE *, CK_ULONG_PTR)) \
  F(C_GetMechanismInfo, (CK_SLOT_ID, CK_MECHANISM_TYPE, CK_MECHANISM_INFO *)) \
  F(C_InitToken, (CK_SLOT_ID, CK_UTF8CHAR *, CK_ULONG, CK_UTF8CHAR *)) \
  F(C_InitPIN, (CK_SESSION_HANDLE, CK_UTF8CHAR *, CK_ULONG)) \
  F(C_SetPIN, (CK_SESSION_HANDLE, CK_UTF8CHAR *, CK_ULONG, CK_UTF8CHAR *, CK_ULONG)) \
  F(C_OpenSession, (CK_SLOT_ID, CK_FLAGS, CK_VOID_PTR, CK_NOTIFY, CK_SESSION_HANDLE *)) \
  F(C_CloseSession, (CK_SESSION_HANDLE)) \
  F(C_CloseAllSessions, (CK_SLOT_ID)) \
  F(C_GetSessionInfo, (CK_SESSION_HANDLE, CK_SESSION_INFO *)) \
  F(C_GetOperationState, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_SetOperationState, \
    (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_OBJECT_HANDLE, CK_OBJECT_HANDLE)) \
  F(C_Login, (CK_SESSION_HANDLE, CK_USER_TYPE, CK_UTF8CHAR *, CK_ULONG)) \
  F(C_Logout, (CK_SESSION_HANDLE)) \
  F(C_CreateObject, (CK_SESSION_HANDLE, CK_ATTRIBUTE *, CK_ULONG, CK_OBJECT_HANDLE *)) \
  F(C_CopyObject, \
    (CK_SESSION_HANDLE, CK_OBJECT_HANDLE, CK_ATTRIBUTE *, CK_ULONG, CK_OBJECT_HANDLE *)) \
  F(C_DestroyObject, (CK_SESSION_HANDLE, CK_OBJECT_HANDLE)) \
  F(C_GetObjectSize, (CK_SESSION_HANDLE, CK_OBJECT_HANDLE, CK_ULONG_PTR)) \
  F(C_GetAttributeValue, (CK_SESSION_HANDLE, CK_OBJECT_HANDLE, CK_ATTRIBUTE *, CK_ULONG)) \
  F(C_SetAttributeValue, (CK_SESSION_HANDLE, CK_OBJECT_HANDLE, CK_ATTRIBUTE *, CK_ULONG)) \
  F(C_FindObjectsInit, (CK_SESSION_HANDLE, CK_ATTRIBUTE *, CK_ULONG)) \
  F(C_FindObjects, (CK_SESSION_HANDLE, CK_OBJECT_HANDLE *, CK_ULONG, CK_ULONG_PTR)) \
  F(C_FindObjectsFinal, (CK_SESSION_HANDLE)) \
  F(C_EncryptInit, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE)) \
  F(C_Encrypt, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_EncryptUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_EncryptFinal, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DecryptInit, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE)) \
  F(C_Decrypt, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DecryptUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DecryptFinal, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DigestInit, (CK_SESSION_HANDLE, CK_MECHANISM *)) \
  F(C_Digest, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DigestUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_DigestKey, (CK_SESSION_HANDLE, CK_OBJECT_HANDLE)) \
  F(C_DigestFinal, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_SignInit, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE)) \
  F(C_Sign, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_SignUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_SignFinal, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_SignRecoverInit, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE)) \
  F(C_SignRecover, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_VerifyInit, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE)) \
  F(C_Verify, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG)) \
  F(C_VerifyUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_VerifyFinal, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_VerifyRecoverInit, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE)) \
  F(C_VerifyRecover, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DigestEncryptUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DecryptDigestUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_SignEncryptUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_DecryptVerifyUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_GenerateKey, \
    (CK_SESSION_HANDLE, CK_MECHANISM *, CK_ATTRIBUTE *, CK_ULONG, CK_OBJECT_HANDLE *)) \
  F(C_GenerateKeyPair, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_ATTRIBUTE *, CK_ULONG, \
                        CK_ATTRIBUTE *, CK_ULONG, CK_OBJECT_HANDLE *, CK_OBJECT_HANDLE *)) \
  F(C_WrapKey, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_OBJECT_HANDLE, \
                CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_UnwrapKey, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_BYTE_PTR, CK_ULONG, \
                  CK_ATTRIBUTE *, CK_ULONG, CK_OBJECT_HANDLE *)) \
  F(C_DeriveKey, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_ATTRIBUTE *, CK_ULONG, \
                  CK_OBJECT_HANDLE *)) \
  F(C_SeedRandom, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_GenerateRandom, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_GetFunctionStatus, (CK_SESSION_HANDLE)) \
  F(C_CancelFunction, (CK_SESSION_HANDLE)) \
  F(C_WaitForSlotEvent, (CK_FLAGS, CK_SLOT_ID *, CK_VOID_PTR))

/* The functions that 3.0 added, up to the message-based ones. */
#define CK_FUNCTIONS_3_0(F) \
  F(C_GetInterfaceList, (CK_INTERFACE *, CK_ULONG_PTR)) \
  F(C_GetInterface, (CK_UTF8CHAR *, CK_VERSION *, CK_INTERFACE **, CK_FLAGS)) \
  F(C_LoginUser, \
    (CK_SESSION_HANDLE, CK_USER_TYPE, CK_UTF8CHAR *, CK_ULONG, CK_UTF8CHAR *, CK_ULONG)) \
  F(C_SessionCancel, (CK_SESSION_HANDLE, CK_FLAGS))

/* C_MessageEncryptInit to C_MessageVerifyFinal */
#define CK_MESSAGE_FUNCTIONS 20

/* The functions that 3.2 added. */
#define CK_FUNCTIONS_3_2(F) \
  F(C_EncapsulateKey, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_ATTRIBUTE *, \
                       CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR, CK_OBJECT_HANDLE *)) \
  F(C_DecapsulateKey, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_ATTRIBUTE *, \
                       CK_ULONG, CK_BYTE_PTR, CK_ULONG, CK_OBJECT_HANDLE *)) \
  F(C_VerifySignatureInit, \
    (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_VerifySignature, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_VerifySignatureUpdate, (CK_SESSION_HANDLE, CK_BYTE_PTR, CK_ULONG)) \
  F(C_VerifySignatureFinal, (CK_SESSION_HANDLE)) \
  F(C_GetSessionValidationFlags, (CK_SESSION_HANDLE, CK_ULONG, CK_FLAGS *)) \
  F(C_AsyncComplete, (CK_SESSION_HANDLE, CK_UTF8CHAR *, CK_VOID_PTR)) \
  F(C_AsyncGetID, (CK_SESSION_HANDLE, CK_UTF8CHAR *, CK_ULONG_PTR)) \
  F(C_AsyncJoin, (CK_SESSION_HANDLE, CK_UTF8CHAR *, CK_ULONG, CK_BYTE_PTR, CK_ULONG)) \
  F(C_WrapKeyAuthenticated, (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, \
                             CK_OBJECT_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_BYTE_PTR, CK_ULONG_PTR)) \
  F(C_UnwrapKeyAuthenticated, \
    (CK_SESSION_HANDLE, CK_MECHANISM *, CK_OBJECT_HANDLE, CK_BYTE_PTR, CK_ULONG, CK_ATTRIBUTE *, \
     CK_ULONG, CK_BYTE_PTR, CK_ULONG, CK_OBJECT_HANDLE *))

#define CK_PROTOTYPE(name, parameters) CK_RV name parameters;
#define CK_MEMBER(name, parameters) CK_RV(*name) parameters;

/* Some programs look these up by name, because SoftHSM2 exports them. */
#pragma GCC visibility push(default)
CK_FUNCTIONS(CK_PROTOTYPE)
#pragma GCC visibility pop
CK_FUNCTIONS_3_0(CK_PROTOTYPE)
CK_FUNCTIONS_3_2(CK_PROTOTYPE)

struct CK_FUNCTION_LIST {
  CK_VERSION version;
  CK_FUNCTIONS(CK_MEMBER)
};

typedef struct {
  CK_VERSION version;
  CK_FUNCTIONS(CK_MEMBER)
  CK_FUNCTIONS_3_0(CK_MEMBER)
  CK_RV (*messages[CK_MESSAGE_FUNCTIONS])(void);
} CK_FUNCTION_LIST_3_0;

typedef struct {
  CK_VERSION version;
  CK_FUNCTIONS(CK_MEMBER)
  CK_FUNCTIONS_3_0(CK_MEMBER)
  CK_RV (*messages[CK_MESSAGE_FUNCTIONS])(void);
  CK_FUNCTIONS_3_2(CK_MEMBER)
} CK_FUNCTION_LIST_3_2;

#endif
