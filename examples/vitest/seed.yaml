keys:
  - aliases: [letters]
accounts:
  '123456789012':
    roles:
      - { name: sender, policies: { own: sender-policy.json } }
