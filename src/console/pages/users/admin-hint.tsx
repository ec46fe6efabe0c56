export const AdminHint = ({ cluster }: { cluster: string }) => (
  <p class="muted">
    If Keyspan chose the admin's password, <code>keyspan credentials --cluster {cluster}</code>{' '}
    prints it.
  </p>
);
