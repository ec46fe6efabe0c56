// The files that decide who gets in, who may use a key, which certificates are trusted, when a key
// is safe, lost or deleted, and whether a verdict is a pass. Only a group's own tests run against
// its mutants, in this order.
export const GROUPS = [
  {
    name: 'callers',
    files: [
      'src/auth/remote-access.ts',
      'src/auth/known-secret.ts',
      'src/auth/callers/revocations.ts',
      'src/auth/callers/certificate-owners.ts',
      'src/auth/callers/caller-keys.ts',
      'src/auth/callers/sessions.ts',
      'src/websocket/client-principal.ts',
      'src/websocket/signed-upgrade.ts',
      'src/console/server/guards.ts',
    ],
    tests: [
      'test/auth/remote-access.test.ts',
      'test/auth/known-secret.test.ts',
      'test/auth/callers/revocations.test.ts',
      'test/auth/callers/certificate-owners.test.ts',
      'test/auth/callers/caller-keys.test.ts',
      'test/auth/callers/sessions.test.ts',
      'test/auth/callers/refusals.test.ts',
      'test/auth/directory/seed.test.ts',
      'test/websocket/client-principal.test.ts',
      'test/websocket/signed-upgrade.test.ts',
      'test/console/server/guards.test.ts',
    ],
  },
  {
    name: 'home-copies',
    files: ['src/home/copy-rule.ts'],
    tests: ['test/home/copy-rule.test.ts'],
  },
  {
    name: 'policies',
    files: [
      'src/auth/policies/evaluate.ts',
      'src/auth/policies/condition.ts',
      'src/auth/policies/statement.ts',
      'src/auth/policies/account-access.ts',
    ],
    tests: [
      'test/auth/policies/evaluate.test.ts',
      'test/auth/policies/precedence.test.ts',
      'test/auth/policies/condition.test.ts',
      'test/auth/policies/account-access.test.ts',
      'test/auth/evaluate-limits.test.ts',
    ],
  },
  {
    name: 'grant-constraints',
    files: ['src/aws/kms/grants/grant-constraints.ts'],
    tests: [
      'test/aws/kms/grants/grant-constraints.test.ts',
      'test/aws/kms/grants/grant-terms.test.ts',
    ],
  },
  {
    name: 'key-access',
    files: ['src/aws/kms/access/authorize.ts'],
    tests: [
      'test/aws/kms/access/decisions.test.ts',
      'test/aws/kms/access/authorize.test.ts',
      'test/aws/kms/access/grant-access.test.ts',
      'test/aws/kms/identity-policies.test.ts',
      'test/aws/kms/actions/policies.test.ts',
      'test/aws/kms/actions/managed-keys.test.ts',
      'test/aws/kms/actions/trail-fields.test.ts',
      'test/aws/kms/access/explanation.test.ts',
    ],
  },
  {
    name: 'grants',
    files: ['src/aws/kms/access/grant-access.ts', 'src/aws/kms/actions/grants.ts'],
    tests: [
      'test/aws/kms/access/grant-decisions.test.ts',
      'test/aws/kms/access/grant-access.test.ts',
      'test/aws/kms/actions/grants.test.ts',
    ],
  },
  {
    name: 'key-uses',
    files: [
      'src/aws/kms/actions/encrypt.ts',
      'src/aws/kms/actions/data-keys.ts',
      'src/aws/kms/actions/signatures.ts',
      'src/aws/kms/actions/macs.ts',
      'src/aws/kms/actions/public-keys.ts',
      'src/aws/kms/actions/encapsulation.ts',
    ],
    tests: [
      'test/aws/kms/actions/key-uses.test.ts',
      'test/aws/kms/actions/encrypt.test.ts',
      'test/aws/kms/actions/data-keys.test.ts',
      'test/aws/kms/dry-run.test.ts',
    ],
  },
  {
    name: 'key-deletion',
    files: [
      'src/aws/kms/actions/deletion.ts',
      'src/aws/kms/jobs/key-removal.ts',
      'src/aws/kms/jobs/material-expiry.ts',
    ],
    tests: [
      'test/aws/kms/actions/deletion.test.ts',
      'test/aws/kms/jobs/key-removal.test.ts',
      'test/aws/kms/jobs/material-expiry.test.ts',
      'test/aws/kms/jobs/key-jobs.test.ts',
      'test/aws/kms/key-store-keys.test.ts',
    ],
  },
  {
    name: 'hsm-authority',
    files: [
      'src/hsm/authority/authority.ts',
      'src/hsm/authority/key-authority.ts',
      'src/hsm/authority/approvals.ts',
      'src/hsm/authority/mtls-authority.ts',
    ],
    tests: [
      'test/hsm/authority/authority.test.ts',
      'test/hsm/authority/key-authority.test.ts',
      'test/hsm/authority/key-rights.test.ts',
      'test/hsm/authority/approvals.test.ts',
      'test/hsm/authority/mtls-authority.test.ts',
      'test/hsm/authority/key-attributes.test.ts',
      'test/hsm/authority/user-refusals.test.ts',
      'test/hsm/authority/key-quorum-errors.test.ts',
    ],
  },
  {
    name: 'client-trust',
    files: [
      'src/cluster/trust/client-chain.ts',
      'src/cluster/trust/mtls.ts',
      'src/websocket/client-certificate.ts',
    ],
    tests: [
      'test/cluster/trust/client-chain.test.ts',
      'test/cluster/trust/mtls.test.ts',
      'test/websocket/client-certificate.test.ts',
      'test/cluster/users/mtls-changes.test.ts',
    ],
  },
  {
    name: 'trust-anchors',
    files: ['src/protocol/cloudhsm/trust-anchor.ts'],
    tests: [
      'test/protocol/cloudhsm/mtls-anchor.test.ts',
      'test/protocol/cloudhsm/claim-chain.test.ts',
      'test/protocol/cloudhsm/trust-anchor.test.ts',
    ],
  },
  {
    name: 'failover',
    files: [
      'src/cluster/sessions/cluster-session.ts',
      'src/cluster/sessions/failed-attempts.ts',
      'src/cluster/sessions/failures.ts',
      'src/cluster/sessions/hsm-selection.ts',
      'src/cluster/sessions/session-keys.ts',
      'src/cluster/sessions/wait-for-hsm.ts',
    ],
    tests: [
      'test/cluster/sessions/failures.test.ts',
      'test/cluster/sessions/hsm-selection.test.ts',
      'test/cluster/sessions/wait-for-hsm.test.ts',
      'test/cluster/sessions/approvals.test.ts',
      'test/cluster/sessions/failover.test.ts',
      'test/cluster/sessions/cluster-session.test.ts',
    ],
  },
  {
    name: 'backup-records',
    files: ['src/cluster/backups/backup-record.ts'],
    tests: ['test/cluster/backups/backup-record.test.ts'],
  },
  {
    name: 'backup-jobs',
    files: [
      'src/cluster/control-plane/backup-jobs.ts',
      'src/cluster/control-plane/backup-purge.ts',
      'src/cluster/backups/backup-rules.ts',
    ],
    tests: [
      'test/cluster/backups/backup-rules.test.ts',
      'test/cluster/control-plane/backup-decisions.test.ts',
    ],
  },
  {
    name: 'hsm-removal',
    files: [
      'src/cluster/control-plane/hsm-removal.ts',
      'src/cluster/control-plane/removal-plan.ts',
      'src/cluster/repair/under-replicated-keys.ts',
    ],
    tests: [
      'test/cluster/repair/under-replicated-keys.test.ts',
      'test/cluster/control-plane/hsm-removal.test.ts',
    ],
  },
  {
    name: 'recovery',
    files: ['src/core/recovery/recovery-rule.ts'],
    tests: ['test/core/recovery/recovery-rule.test.ts'],
  },
  {
    name: 'lost-keys',
    files: [
      'src/cluster/repair/reconcile.ts',
      'src/cluster/repair/lost-keys.ts',
      'src/cluster/repair/unknown-copies.ts',
      'src/cluster/keys/store-age.ts',
      'src/cluster/control-plane/deletion-rules.ts',
    ],
    tests: [
      'test/cluster/repair/reconcile.test.ts',
      'test/cluster/repair/lost-keys.test.ts',
      'test/cluster/repair/unknown-copies.test.ts',
      'test/cluster/repair/check.test.ts',
      'test/cluster/keys/store-age.test.ts',
      'test/cluster/control-plane/deletion-rules.test.ts',
    ],
  },
  {
    name: 'initialization',
    files: ['src/cluster/control-plane/initialization.ts', 'src/cluster/control-plane/claiming.ts'],
    tests: [
      'test/cluster/control-plane/initialization.test.ts',
      'test/cluster/control-plane/claiming.test.ts',
    ],
  },
  {
    name: 'signatures',
    files: [
      'src/auth/callers/sigv4.ts',
      'src/auth/callers/presigned.ts',
      'src/protocol/aws/canonical-request.ts',
    ],
    tests: [
      'test/protocol/aws/canonical-request.test.ts',
      'test/auth/callers/signature-rules.test.ts',
      'test/auth/callers/presigned.test.ts',
      'test/auth/callers/sigv4.test.ts',
    ],
  },
  {
    name: 'verdicts',
    files: [
      'src/verdicts/analysis/evidence.ts',
      'src/verdicts/check/verdict.ts',
      'src/verdicts/drill/verdict.ts',
      'src/verdicts/drill/outcome.ts',
      'src/verdicts/permissions/learn.ts',
      'src/verdicts/permissions/expected-denials.ts',
      'src/verdicts/xks-check/judge.ts',
      'src/verdicts/xks-check/outcomes.ts',
    ],
    tests: [
      'test/verdicts/check/verdict.test.ts',
      'test/verdicts/drill/verdict.test.ts',
      'test/verdicts/permissions/verdict.test.ts',
      'test/verdicts/xks-check/judge.test.ts',
      'test/verdicts/check/summary-text.test.ts',
      'test/verdicts/check/report-markup.test.ts',
      'test/verdicts/drill/symptoms.test.ts',
    ],
  },
  {
    name: 'review',
    files: ['src/verdicts/review/review.ts'],
    tests: ['test/verdicts/review/verdict.test.ts', 'test/verdicts/review/review.test.ts'],
  },
];
