// Shared by the flows of stores.
export const marked = 'user:<img/src=x>&amp;zoë'

export const model = (...viewers) => ({
  schema_version: '1.1',
  type_definitions: [
    { type: 'user' },
    { type: 'team', relations: { member: { this: {} } }, metadata: { relations: { member: { directly_related_user_types: [{ type: 'user' }] } } } },
    {
      type: 'page',
      relations: { owner: { this: {} }, viewer: { union: { child: [{ this: {} }, { computedUserset: { relation: 'owner' } }] } } },
      metadata: { relations: { owner: { directly_related_user_types: [{ type: 'user', condition: 'below' }] }, viewer: { directly_related_user_types: viewers } } },
    },
  ],
  conditions: { below: { name: 'below', expression: 'used < most', parameters: { used: { type_name: 'TYPE_NAME_INT' }, most: { type_name: 'TYPE_NAME_INT' } } } },
})

export const button = (within, name) => within.getByRole('button', { name, exact: true })
export const tab = (page, name) => page.getByRole('tab', { name, exact: true }).click()
export const shown = (page, text) => page.getByText(text).first().waitFor()
export const answered = (page, answer) => page.locator(`[data-answer=${answer}]`).waitFor()

/** submit fills fields by their labels, and sends their form. */
export async function submit(within, fields) {
  let field
  for (const [label, value] of Object.entries(fields)) {
    field = within.getByLabel(label, { exact: true }).first()
    await field.fill(value)
  }
  await field.press('Control+Enter')
}
