# Tests of the schema: pemba validate --coverage examples/notes/schema_test.yaml
schemaFile: schema.zed
relationships: |-
  note:plan#owner@user:ana
  note:plan#viewer@user:bo
assertions:
  assertTrue:
    - note:plan#share@user:ana
    - note:plan#view@user:ana
    - note:plan#view@user:bo
  assertFalse:
    - note:plan#share@user:bo
    - note:plan#view@user:eve
