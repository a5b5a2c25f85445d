# Continues docs/build/multi-tenant.md, for TestDocsRecipesAdmitNoStranger.
cp testdata/recipes/multi-tenant.mjs "$app/strangers.mjs"
app=$app node "$app/strangers.mjs"
