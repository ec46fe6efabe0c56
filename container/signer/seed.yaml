# a token whose PIN the application knows in advance
tokens:
  - { label: signer, pin: '1234' }
