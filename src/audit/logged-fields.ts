const PLAIN = /^[ !#-[\]-~]*$/;

/** Quotes a string in JSON. Most strings need no escapes. */
export const quoteJson = (text: string): string =>
  PLAIN.test(text) ? `"${text}"` : JSON.stringify(text);

/**
 * The request and response fields that audit records include, as in CloudTrail ("Logging AWS KMS
 * API calls with AWS CloudTrail"). This is an allow-list, so a newly added field cannot leak
 * plaintext, ciphertext, messages, signatures, key material, grant tokens or passwords into the
 * log.
 */
const LOGGED = `
  AliasName BypassPolicyLockoutSafetyCheck CloudHsmClusterId Constraints CustomerMasterKeySpec
  CustomKeyStoreId CustomKeyStoreName CustomKeyStoreType Description DestinationEncryptionAlgorithm
  DestinationEncryptionContext DestinationKeyId DryRun DryRunModifiers EncapsulationAlgorithm
  EncryptionAlgorithm
  EncryptionContext ExpirationModel GranteePrincipal GranteeServicePrincipal GrantId ImportType
  IncludeKeyMaterial KeyAgreementAlgorithm KeyId KeyMaterialDescription KeyMaterialId KeyPairSpec
  KeySpec KeyUsage Limit MacAlgorithm Marker MessageType MultiRegion Name NewCustomKeyStoreName
  NumberOfBytes Operations Origin PendingWindowInDays Policy PolicyName PrimaryRegion ReplicaRegion
  ResourceOwners RetiringPrincipal RetiringServicePrincipal RotationPeriodInDays SigningAlgorithm
  SourceEncryptionAlgorithm SourceEncryptionContext SourceKeyId TagKeys Tags TargetKeyId
  TrustAnchorCertificate ValidTo WrappingAlgorithm WrappingKeySpec XksKeyId XksProxyConnectivity
  XksProxyUriEndpoint XksProxyUriPath XksProxyVpcEndpointServiceName
  XksProxyVpcEndpointServiceOwner

  DeletionDate KeyMetadata KeyState ReplicaKeyMetadata ReplicaPolicy ReplicaTags

  AvailabilityZone BackupId BackupRetentionPolicy ClusterId DestinationRegion EniId EniIp Filters
  HsmId HsmType IpAddress MaxResults Mode NetworkType NeverExpires NextToken ResourceArn ResourceId
  Shared SignedCert SortAscending SourceBackupId SubnetIds TagKeyList TagList TrustAnchor

  Backup Cluster DestinationBackup Hsm State StateMessage

  AccessKeyId AssumeRolePolicyDocument DurationSeconds ExternalId MaxItems MaxSessionDuration Path
  PathPrefix PermissionsBoundary PolicyArn PolicyDocument RoleArn RoleName RoleSessionName
  SerialNumber SourceIdentity Status TransitiveTagKeys UserName

  AccessKey AssumedRoleUser Credentials PackedPolicySize Role User
`;

/** Never logged, even when nested inside a logged field. */
const HIDDEN: ReadonlySet<string> = new Set([
  'Certificates',
  'PreCoPassword',
  'SecretAccessKey',
  'SessionToken',
]);

/** Defaults that AWS logs when a request omits the field. */
const DEFAULTS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  CreateKey: {
    Description: '',
    Origin: 'AWS_KMS',
    BypassPolicyLockoutSafetyCheck: false,
    KeySpec: 'SYMMETRIC_DEFAULT',
    KeyUsage: 'ENCRYPT_DECRYPT',
  },
  Decrypt: { EncryptionAlgorithm: 'SYMMETRIC_DEFAULT' },
  Encrypt: { EncryptionAlgorithm: 'SYMMETRIC_DEFAULT' },
  PutKeyPolicy: { PolicyName: 'default', BypassPolicyLockoutSafetyCheck: false },
  ReEncrypt: {
    SourceEncryptionAlgorithm: 'SYMMETRIC_DEFAULT',
    DestinationEncryptionAlgorithm: 'SYMMETRIC_DEFAULT',
  },
  ReplicateKey: { BypassPolicyLockoutSafetyCheck: false, Description: '' },
  ScheduleKeyDeletion: { PendingWindowInDays: 30 },
};

const DATES: ReadonlySet<string> = new Set([
  'CreateDate',
  'CreateTimestamp',
  'CreationDate',
  'DeletionDate',
  'DeleteTimestamp',
  'Expiration',
  'ValidTo',
]);
const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');

/**
 * Formats a field name as CloudTrail does: KeyId becomes `keyId`, but AWSAccountId is unchanged.
 */
const formatLabel = (name: string): string =>
  `${quoteJson(/^[A-Z]{2}/.test(name) ? name : name.charAt(0).toLowerCase() + name.slice(1))}:`;

const LABELS: ReadonlyMap<string, string> = new Map(
  LOGGED.trim()
    .split(/\s+/)
    .map((name) => [name, formatLabel(name)]),
);

type Fields = Readonly<Record<string, unknown>>;

/**
 * Formats the logged fields of a request or response as JSON with CloudTrail's names, or `null` if
 * there are none.
 */
export function formatLoggedFields(fields: Fields, action?: string): string {
  let text = '';
  // eslint-disable-next-line guard-for-in -- as fast as can be: these are plain objects
  for (const name in fields) {
    const value = fields[name];
    const label = value === undefined ? undefined : LABELS.get(name);
    if (label !== undefined)
      text += `${text === '' ? '{' : ','}${label}${formatValue(name, value)}`;
  }
  const defaults = action === undefined ? undefined : DEFAULTS[action];
  if (defaults) text += formatMissingDefaults(fields, defaults, text === '' ? '{' : ',');
  return text === '' ? 'null' : `${text}}`;
}

function formatMissingDefaults(fields: Fields, defaults: Fields, before: string): string {
  let text = '';
  for (const name of Object.keys(defaults)) {
    if (fields[name] !== undefined) continue;
    text += (text === '' ? before : ',') + formatLabel(name) + formatValue(name, defaults[name]);
  }
  return text;
}

function formatValue(name: string, value: unknown): string {
  if (typeof value === 'string') return quoteJson(value);
  if (value instanceof Map) return formatPairs(value as ReadonlyMap<string, unknown>);
  if (typeof value === 'number') return DATES.has(name) ? `"${formatDate(value)}"` : String(value);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value ?? null);
  if (Array.isArray(value)) return `[${value.map((one) => formatValue('', one)).join(',')}]`;
  if (value instanceof Date) return `"${formatDate(value.getTime() / 1_000)}"`;
  // bytes are never logged
  if (ArrayBuffer.isView(value)) return 'null';
  return `{${Object.entries(value)
    .filter(([key, one]) => one !== undefined && !HIDDEN.has(key))
    .map(([key, one]) => formatLabel(key) + formatValue(key, one))
    .join(',')}}`;
}

/** Formats an encryption context. Its keys come from the caller and are left unchanged. */
function formatPairs(pairs: ReadonlyMap<string, unknown>): string {
  let text = '';
  for (const [key, value] of pairs) {
    text += `${text === '' ? '{' : ','}${quoteJson(key)}:${formatValue('', value)}`;
  }
  return text === '' ? '{}' : `${text}}`;
}

/** CloudTrail's date format: `Aug 10, 2022, 10:38:27 PM`. */
function formatDate(seconds: number): string {
  const date = new Date(seconds * 1_000);
  if (Number.isNaN(date.getTime())) return String(seconds);
  const two = (value: number): string => String(value).padStart(2, '0');
  const hour = date.getUTCHours();
  const day = `${MONTHS[date.getUTCMonth()]} ${date.getUTCDate()}, ${date.getUTCFullYear()}`;
  const clock = `${hour % 12 || 12}:${two(date.getUTCMinutes())}:${two(date.getUTCSeconds())}`;
  return `${day}, ${clock} ${hour < 12 ? 'AM' : 'PM'}`;
}
