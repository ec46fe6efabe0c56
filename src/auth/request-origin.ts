/** How a request reached the endpoint, for policy conditions. */
export interface RequestOrigin {
  /** aws:SourceIp */
  readonly sourceIp?: string | undefined;
  /** aws:SecureTransport */
  readonly isSecure?: boolean | undefined;
  /** aws:UserAgent */
  readonly userAgent?: string | undefined;
  /** aws:Referer */
  readonly referer?: string | undefined;
  /**
   * kms:ViaService: the service that calls on behalf of its user, such as
   * s3.us-east-1.amazonaws.com
   */
  readonly viaService?: string | undefined;
  /** aws:SourceArn: the resource on whose behalf that service calls */
  readonly sourceArn?: string | undefined;
  /** aws:SourceVpc */
  readonly sourceVpc?: string | undefined;
  /**
   * whether it comes from a hook or a set-up command, and so shows nothing of the program under
   * test
   */
  readonly isSetUp?: boolean | undefined;
}
