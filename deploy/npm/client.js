// The requests of a test server. All reads are fully consistent.
const consistency = { fullyConsistent: true };

export function client(http) {
  async function post(path, body) {
    const response = await fetch(http + path, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
    if (response.ok) return response;
    const status = await response.json();
    throw new Error((status.error ?? status).message ?? `HTTP ${response.status}`);
  }
  async function update(operation, texts) {
    await post("/v1/relationships/write", { updates: texts.flat().map((text) => ({ operation, relationship: relationship(text) })) });
  }
  return {
    write: (...texts) => update("OPERATION_TOUCH", texts),
    delete: (...texts) => update("OPERATION_DELETE", texts),
    async check(resource, permission, subject, context) {
      const response = await post("/v1/permissions/check", { consistency, resource: object(resource), permission, subject: reference(subject), context });
      return unconditional(await response.json()).permissionship === "PERMISSIONSHIP_HAS_PERMISSION";
    },
    async lookupResources(resourceObjectType, permission, subject, context) {
      const response = await post("/v1/permissions/resources", { consistency, resourceObjectType, permission, subject: reference(subject), context });
      const ids = [];
      for (const line of (await response.text()).split("\n").filter(Boolean)) {
        const { result, error } = JSON.parse(line);
        if (error) throw new Error(error.message);
        ids.push(unconditional(result).resourceObjectId);
      }
      return ids.sort();
    },
  };
}

function unconditional(answer) {
  if (!answer.partialCaveatInfo) return answer;
  throw new Error(`The answer depends on ${answer.partialCaveatInfo.missingRequiredContext.join(", ")}: give it as context.`);
}

function relationship(text) {
  const parts = /^([^#]+)#(\w+)@([^#[]+(?:#[\w.]+)?)(?:\[([\w/]+)(?::(\{.*\}))?\])?(?:\[expiration:([^\]]+)\])?$/s.exec(text);
  if (!parts) throw new Error(`"${text}" should be a relationship, such as document:plan#viewer@user:bo`);
  const [, resource, relation, subject, caveatName, context, optionalExpiresAt] = parts;
  const optionalCaveat = caveatName && { caveatName, context: context && JSON.parse(context) };
  return { resource: object(resource), relation, subject: reference(subject), optionalCaveat, optionalExpiresAt };
}

function object(text) {
  const colon = text.indexOf(":");
  if (colon < 1) throw new Error(`"${text}" should be a type and an id, such as document:plan`);
  return { objectType: text.slice(0, colon), objectId: text.slice(colon + 1) };
}

function reference(text) {
  const [who, relation] = text.split("#");
  return { object: object(who), ...(relation && relation !== "..." && { optionalRelation: relation }) };
}
