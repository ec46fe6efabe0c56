/**
 * The request and response fields that audit records include, as in CloudTrail ("Logging AWS KMS
 * API calls with AWS CloudTrail"). This is an allow-list, so a newly added field cannot leak
 * plaintext, ciphertext, messages, signatures, key material, grant tokens or passwords into the
 * log. An action's declaration can add fields that only it has.
 */
const LOGGED_FIELDS = `
  AliasName BypassPolicyLockoutSafetyCheck CloudHsmClusterId CustomKeyStoreId CustomKeyStoreName
  Description DryRun DryRunModifiers EncapsulationAlgorithm EncryptionAlgorithm EncryptionContext
  GranteePrincipal GranteeServicePrincipal GrantId KeyId KeyMaterialId KeyPairSpec KeySpec Limit
  MacAlgorithm Marker MessageType NumberOfBytes Policy PolicyName RetiringPrincipal
  RetiringServicePrincipal SigningAlgorithm TagKeys Tags TargetKeyId XksProxyConnectivity
  XksProxyUriEndpoint XksProxyUriPath XksProxyVpcEndpointServiceName XksProxyVpcEndpointServiceOwner

  AvailabilityZone BackupId BackupRetentionPolicy ClusterId DestinationRegion EniId EniIp Filters
  HsmId HsmType IpAddress MaxResults Mode NetworkType NeverExpires NextToken ResourceArn ResourceId
  Shared SignedCert SortAscending SourceBackupId SubnetIds TagKeyList TagList TrustAnchor

  Backup Cluster DestinationBackup Hsm State StateMessage

  AccessKeyId AssumeRolePolicyDocument DurationSeconds ExternalId MaxItems MaxSessionDuration Path
  PathPrefix PermissionsBoundary PolicyArn PolicyDocument RoleArn RoleName RoleSessionName
  SerialNumber SourceIdentity Status TransitiveTagKeys UserName
  AWSServiceName CustomSuffix DeletionTaskId GroupName NewGroupName NewPath

  AccessKey AssumedRoleUser Credentials Group PackedPolicySize Role User

  bucketName key partNumber prefix uploadId versionId x-amz-copy-source x-amz-server-side-encryption
  x-amz-server-side-encryption-aws-kms-key-id x-amz-server-side-encryption-customer-algorithm
  x-amz-version-id
`;

/** Never logged, even when nested inside a logged field. */
const HIDDEN: ReadonlySet<string> = new Set([
  'Certificates',
  'PreCoPassword',
  'SecretAccessKey',
  'SessionToken',
]);

const DATES: ReadonlySet<string> = new Set([
  'CreateDate',
  'CreateTimestamp',
  'CreationDate',
  'DeletionDate',
  'DeleteTimestamp',
  'EndTime',
  'Expiration',
  'StartTime',
  'ValidTo',
]);

/** CloudTrail lowers only the first letter of a name, so AWSAccountId becomes `aWSAccountId`. */
const toLoggedName = (name: string): string => name.charAt(0).toLowerCase() + name.slice(1);

const LOGGED_NAMES: ReadonlyMap<string, string> = new Map(
  LOGGED_FIELDS.trim()
    .split(/\s+/)
    .map((name) => [name, toLoggedName(name)]),
);

type Fields = Readonly<Record<string, unknown>>;

/** What an action's declaration says about its audit record. */
export interface AuditRules {
  /** its own fields that are logged, besides the common ones */
  readonly logs?: readonly string[];
  /** the values that AWS logs for fields that a request omits */
  readonly defaults?: Fields;
  /** for a logged field of the request, a second name under which AWS logs its value */
  readonly secondNames?: Readonly<Record<string, string>>;
}

/**
 * Selects the logged fields of a request or response and gives them CloudTrail's names.
 * @returns null if there are none
 */
export function selectLoggedFields(
  fields: Fields,
  { logs, defaults, secondNames }: AuditRules = {},
): Fields | null {
  let logged: Record<string, unknown> | null = null;
  for (const source of [fields, defaults ?? {}]) {
    for (const name of Object.keys(source)) {
      const loggedName = logs?.includes(name) ? toLoggedName(name) : LOGGED_NAMES.get(name);
      if (loggedName === undefined || source[name] === undefined) continue;
      logged ??= {};
      if (logged[loggedName] !== undefined) continue;
      // a default does not apply if the request has the field under its second name
      const secondName = source === defaults ? secondNames?.[name] : undefined;
      const given = secondName === undefined ? undefined : logged[secondName];
      logged[loggedName] = given ?? toLoggedValue(source[name], name);
    }
  }
  if (logged && secondNames) addSecondNames(logged, secondNames);
  return logged;
}

/** A value that the request itself has under the second name stays. */
function addSecondNames(
  logged: Record<string, unknown>,
  secondNames: Readonly<Record<string, string>>,
): void {
  for (const [name, secondName] of Object.entries(secondNames)) {
    const value = logged[toLoggedName(name)];
    if (value !== undefined) logged[secondName] ??= value;
  }
}

/** Converts a value to CloudTrail's names and formats. */
export function toLoggedValue(value: unknown, name = ''): unknown {
  if (typeof value === 'number' && DATES.has(name)) return formatDate(value);
  if (typeof value !== 'object' || value === null) return value;
  // the keys of an encryption context come from the caller and are left unchanged
  if (value instanceof Map) {
    return Object.fromEntries(Array.from(value, ([key, one]) => [key, toLoggedValue(one)]));
  }
  if (Array.isArray(value)) return value.map((one) => toLoggedValue(one));
  if (value instanceof Date) return formatDate(value.getTime() / 1_000);
  // bytes are never logged
  if (ArrayBuffer.isView(value)) return null;
  return Object.fromEntries(
    Object.entries(value)
      .filter(([key]) => !HIDDEN.has(key))
      .map(([key, one]) => [toLoggedName(key), toLoggedValue(one, key)]),
  );
}

/** CloudTrail's date format: `2026-09-19T06:22:02Z`. */
function formatDate(seconds: number): string {
  const date = new Date(seconds * 1_000);
  if (Number.isNaN(date.getTime())) return String(seconds);
  return date.toISOString().replace(/\.\d+Z$/, 'Z');
}
