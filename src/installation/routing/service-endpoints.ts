// The variables that tell AWS's SDKs and CLI which services to send to Keyspan.

const GLOBAL = 'AWS_ENDPOINT_URL';

/** With `--per-service`, these would affect the services that stay with AWS too. */
const FOR_ALL_SERVICES = [GLOBAL, 'AWS_USE_FIPS_ENDPOINT', 'AWS_USE_DUALSTACK_ENDPOINT'];

interface Service {
  readonly variable: string;
  /** Another emulator often has this service, so a variable that the user set for it is kept. */
  readonly isShared?: true;
  /** Applications write to this service, which Keyspan refuses, so it needs `--with`. */
  readonly isReadOnly?: true;
}

/** All services of the AWS endpoint, by their names in `--except` and `--with`. */
const SERVICES: Readonly<Record<string, Service>> = {
  kms: { variable: 'AWS_ENDPOINT_URL_KMS' },
  cloudhsm: { variable: 'AWS_ENDPOINT_URL_CLOUDHSM_V2' },
  iam: { variable: 'AWS_ENDPOINT_URL_IAM' },
  sts: { variable: 'AWS_ENDPOINT_URL_STS' },
  ec2: { variable: 'AWS_ENDPOINT_URL_EC2', isShared: true },
  s3: { variable: 'AWS_ENDPOINT_URL_S3', isShared: true },
  logs: { variable: 'AWS_ENDPOINT_URL_CLOUDWATCH_LOGS', isShared: true, isReadOnly: true },
  cloudtrail: { variable: 'AWS_ENDPOINT_URL_CLOUDTRAIL', isShared: true, isReadOnly: true },
};

/**
 * `--per-service` always sets this variable, so other variables with the same value are Keyspan's
 * too, even if they name an installation that has stopped. Keyspan never sets it together with
 * AWS_ENDPOINT_URL, so a value that the two share is the user's.
 */
const MARKER = 'AWS_ENDPOINT_URL_CLOUDHSM_V2';

/** The services that `--with` accepts. */
export const EXTRA_SERVICES = Object.keys(SERVICES).filter((name) => SERVICES[name]?.isReadOnly);

/** The services that `--except` accepts. */
export const OPTIONAL_SERVICES = Object.keys(SERVICES).filter(
  (name) => name !== 'cloudhsm' && !EXTRA_SERVICES.includes(name),
);

export interface RoutingOptions {
  /** sets one endpoint variable for each service, instead of `AWS_ENDPOINT_URL` */
  readonly perService?: boolean | undefined;
  /**
   * the services whose requests should not go to Keyspan, such as `s3`. Use it with `perService`
   */
  readonly except?: readonly string[] | undefined;
  /** also sends the requests for `logs` or `cloudtrail` to Keyspan. Use it with `perService` */
  readonly with?: readonly string[] | undefined;
  /** leaves your own credentials and region in place. Use it with `perService` */
  readonly keepAws?: boolean | undefined;
}

type Variables = Readonly<Record<string, string>>;

/**
 * Decides which endpoint variables to set, and which to unset because they would override them or
 * are left over from the other mode. Pure.
 * @param variables an installation's variables, with its URL as AWS_ENDPOINT_URL
 */
export function routeServices(
  variables: Variables,
  { perService = false, except = [], with: extras = [] }: RoutingOptions,
  environment: NodeJS.ProcessEnv,
): { readonly variables: Variables; readonly unset: readonly string[] } {
  const url = variables[GLOBAL] ?? '';
  const marked = environment[MARKER] === environment[GLOBAL] ? undefined : environment[MARKER];
  const own = [url, marked].map(withoutScheme);
  const isOwn = (name: string): boolean =>
    Boolean(environment[name]) && own.includes(withoutScheme(environment[name]));
  const isElsewhere = ([name, { variable, isShared, isReadOnly }]: [string, Service]): boolean =>
    perService && isReadOnly
      ? !extras.includes(name)
      : except.includes(name) || Boolean(isShared && environment[variable] && !isOwn(variable));
  const served = Object.entries(SERVICES)
    .filter((service) => !isElsewhere(service))
    .map(([, { variable }]) => variable);
  if (!perService) return { variables, unset: served };
  const others = Object.entries(variables).filter(([name]) => !FOR_ALL_SERVICES.includes(name));
  return {
    variables: Object.fromEntries([...others, ...served.map((name) => [name, url] as const)]),
    unset: [GLOBAL, ...listVariables()].filter((name) => isOwn(name) && !served.includes(name)),
  };
}

/** The endpoint variables that `keyspan env` has set in an environment, in either mode. */
export function findOwnEndpoints(environment: NodeJS.ProcessEnv): string[] {
  const url = environment[MARKER];
  if (!url) return [GLOBAL];
  return [GLOBAL, ...listVariables()].filter((name) => environment[name] === url);
}

/**
 * The system properties in which AWS's SDK for Java looks before it reads the environment. A JVM
 * cannot unset a service's variable, so the service's property overrides it.
 */
export function toJavaProperties(
  { variables, unset }: ReturnType<typeof routeServices>,
  environment: NodeJS.ProcessEnv,
): Variables {
  const properties = Object.entries(JAVA_PROPERTIES).flatMap(([variable, property]) => {
    const isInTheWay = unset.includes(variable) && environment[variable] !== undefined;
    const value = variables[isInTheWay ? GLOBAL : variable];
    return value === undefined ? [] : [[`aws.${property}`, value] as const];
  });
  return Object.fromEntries(properties);
}

const JAVA_PROPERTIES: Variables = {
  AWS_REGION: 'region',
  AWS_ACCESS_KEY_ID: 'accessKeyId',
  AWS_SECRET_ACCESS_KEY: 'secretAccessKey',
  AWS_SESSION_TOKEN: 'sessionToken',
  AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'ignoreConfiguredEndpointUrls',
  AWS_USE_FIPS_ENDPOINT: 'useFipsEndpoint',
  AWS_USE_DUALSTACK_ENDPOINT: 'useDualstackEndpoint',
  [GLOBAL]: 'endpointUrl',
  AWS_ENDPOINT_URL_KMS: 'endpointUrlKms',
  AWS_ENDPOINT_URL_CLOUDHSM_V2: 'endpointUrlCloudHsmV2',
  AWS_ENDPOINT_URL_IAM: 'endpointUrlIam',
  AWS_ENDPOINT_URL_STS: 'endpointUrlSts',
  AWS_ENDPOINT_URL_EC2: 'endpointUrlEc2',
  AWS_ENDPOINT_URL_S3: 'endpointUrlS3',
  AWS_ENDPOINT_URL_CLOUDWATCH_LOGS: 'endpointUrlCloudWatchLogs',
  AWS_ENDPOINT_URL_CLOUDTRAIL: 'endpointUrlCloudTrail',
};

const listVariables = (): string[] => Object.values(SERVICES).map(({ variable }) => variable);

/** The endpoint accepts HTTP and HTTPS on one port. */
const withoutScheme = (url: string | undefined): string | undefined => url?.replace(/^https?:/, '');
