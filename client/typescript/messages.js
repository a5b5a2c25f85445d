// Conversions between the client's arguments and the JSON of the API.
/** @import { Filter, Query, Relationship } from "./client.js" */
import { invalid, PembaError } from "./transport.js";

/** An ignored option could drop a guard or an expiration. @param {object} options @param {string[]} names */
export function only(options, ...names) {
  if (Object.prototype.toString.call(options) !== "[object Object]") throw invalid(`Expected an object with any of: ${names.join(", ")}.`);
  for (const name in options) if (!names.includes(name)) throw invalid(`Unknown option "${name}": expected one of ${names.join(", ")}.`);
}

/** The API reads an empty field as absent. @param {string} what @param {unknown} value */
export function required(what, value) {
  if (typeof value === "string" && value) return value;
  throw invalid(`The ${what} is ${JSON.stringify(value)}: expected a non-empty string.`);
}

/** @param {readonly string[]} ref */
export function object(ref) {
  if (!Array.isArray(ref) || ref.length !== 2) throw invalid(`${JSON.stringify(ref)} should be a type and an ID, such as ["document", "plan"].`);
  if (ref[1] === "*") throw invalid(`"*" is not an ID. Use encodeId() for names, or ["${ref[0]}:*"] for the wildcard subject.`);
  return { objectType: required("type", ref[0]), objectId: required(`ID of the ${ref[0]}`, ref[1]) };
}

/** @param {string} name */
export function subjectType(name) {
  if (!/^[^#]+(#[^#]+)?$/.test(name)) throw invalid(`"${name}" should be a subject type, such as "user" or "group#member".`);
  return name.split("#");
}

/** @param {readonly string[]} ref */
export function subject(ref) {
  if (ref?.length === 1 && ref[0].endsWith(":*")) return { object: { objectType: ref[0].slice(0, -2), objectId: "*" } };
  const { objectId } = object(ref);
  const [objectType, optionalRelation] = subjectType(ref[0]);
  return { object: { objectType, objectId }, optionalRelation };
}

/** An undefined filter is refused, because it would list all resources. @param {unknown} where */
export function resourceFilter(where) {
  if (!Array.isArray(where) || where.length !== 2) {
    throw invalid(`The option where is ${JSON.stringify(where)}: expected a relation and a subject, such as ["parent", ["folder", "plans"]].`);
  }
  return { relation: required("relation of where", where[0]), subject: subject(where[1]) };
}

/** @param {Query} query */
export const query = ([resource, permission, who, context]) => ({ resource: object(resource), permission, subject: subject(who), context });

/** @param {Relationship} relationship */
export function toRelationship([resource, relation, who, conditions = {}]) {
  only(conditions, "caveat", "context", "expiresAt");
  const { caveat, context, expiresAt } = conditions;
  const optionalCaveat = caveat === undefined && !context ? undefined : { caveatName: required("caveat", caveat), context };
  const optionalExpiresAt = expiresAt instanceof Date ? expiresAt.toJSON() : expiresAt;
  if (expiresAt !== undefined && !(optionalExpiresAt && typeof optionalExpiresAt === "string")) {
    throw invalid(`The expiration is "${expiresAt}": expected a valid Date, or a time such as "2030-01-31T12:00:00Z".`);
  }
  return { resource: object(resource), relation, subject: subject(who), optionalCaveat, optionalExpiresAt };
}

/** @param {string} operation @param {readonly Relationship[]} relationships */
export const updates = (operation, relationships = []) =>
  relationships.map((r) => ({ operation: `OPERATION_${operation}`, relationship: toRelationship(r) }));

/** @param {Filter} fields */
export function filter(fields) {
  only(fields, "type", "id", "relation", "subject");
  for (const [name, value] of Object.entries(fields)) if (name !== "subject") required(`filter's ${name}`, value);
  const who = "subject" in fields ? subject(fields.subject ?? []) : undefined;
  return {
    resourceType: fields.type,
    optionalResourceId: fields.id,
    optionalRelation: fields.relation,
    optionalSubjectFilter: who && {
      subjectType: who.object.objectType,
      optionalSubjectId: who.object.objectId,
      optionalRelation: { relation: who.optionalRelation },
    },
  };
}

/** @type {(message: any) => Relationship} */
export function fromRelationship({ resource, relation, subject, optionalCaveat: caveat, optionalExpiresAt: expiresAt }) {
  const type = subject.object.objectType + (subject.optionalRelation ? `#${subject.optionalRelation}` : "");
  const id = subject.object.objectId;
  /** @satisfies {Relationship} */
  const plain = [[resource.objectType, resource.objectId], relation, id === "*" ? [`${type}:*`] : [type, id]];
  if (!caveat && !expiresAt) return plain;
  return [...plain, { ...(caveat && { caveat: caveat.caveatName, context: caveat.context ?? {} }), ...(expiresAt && { expiresAt }) }];
}

/**
 * Returns a definite answer. A conditional one is false if there is a function that takes its
 * missing parameters, and otherwise an error.
 * @param {any} answer @param {((missing: string[]) => void) | undefined} deny
 */
export function granted({ permissionship, partialCaveatInfo }, deny) {
  if (/_HAS_PERMISSION$/.test(permissionship)) return true;
  if (permissionship === "PERMISSIONSHIP_NO_PERMISSION") return false;
  if (!partialCaveatInfo) throw new PembaError("UNKNOWN", `The response has the unknown permissionship ${permissionship}.`);
  const missing = partialCaveatInfo.missingRequiredContext;
  if (!deny) throw new PembaError("FAILED_PRECONDITION", `The answer depends on ${missing.join(", ")}: give it as context.`, { reason: "MISSING_CONTEXT" });
  deny(missing);
  return false;
}
