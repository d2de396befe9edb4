//! An operation of `/v1` with its types, and the OpenAPI 3.1 document that is made from a list of them.

use std::sync::Arc;

use axum::routing::MethodRouter;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use super::state::State;
use crate::http::bodies::ErrorBody;

/// Any JSON object.
pub type JsonObject = Map<String, Value>;

/// The query of an operation that has none.
#[derive(JsonSchema)]
pub struct NoQuery {}

/// Who may call an operation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Users of the local socket, and holders of a token.
    Token,
    /// Everybody, if this daemon is a witness.
    Witness,
}

type Describe = fn(&mut SchemaGenerator) -> Schema;

pub struct Operation {
    pub path: &'static str,
    pub id: &'static str,
    pub summary: &'static str,
    pub access: Access,
    pub handler: MethodRouter<Arc<State>>,
    pub query: Describe,
    /// An operation with a body is a POST.
    pub body: Option<Describe>,
    pub answer: Describe,
}

impl Operation {
    /// A GET with the query `Q` and the answer `A`.
    pub fn get<Q: JsonSchema, A: JsonSchema>(
        path: &'static str,
        id: &'static str,
        summary: &'static str,
        handler: MethodRouter<Arc<State>>,
    ) -> Self {
        let query = Q::json_schema;
        let answer = SchemaGenerator::subschema_for::<A>;
        Self { path, id, summary, access: Access::Token, handler, query, body: None, answer }
    }

    /// A POST with the body `B` and the answer `A`.
    pub fn post<B: JsonSchema, A: JsonSchema>(
        path: &'static str,
        id: &'static str,
        summary: &'static str,
        handler: MethodRouter<Arc<State>>,
    ) -> Self {
        Self { body: Some(SchemaGenerator::subschema_for::<B>), ..Self::get::<NoQuery, A>(path, id, summary, handler) }
    }

    fn parameters(&self, requests: &mut SchemaGenerator) -> Vec<Value> {
        let in_path = self.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
        let in_path =
            in_path.map(|name| json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string" } }));
        let query = (self.query)(requests).to_value();
        let is_required =
            |name: &str| query["required"].as_array().is_some_and(|all| all.iter().any(|one| one == name));
        let fields = query["properties"].as_object().into_iter().flatten();
        let in_query = fields.map(
            |(name, schema)| json!({ "name": name, "in": "query", "required": is_required(name), "schema": schema }),
        );
        in_path.chain(in_query).collect()
    }
}

pub fn document(operations: &[Operation]) -> JsonObject {
    let settings =
        SchemaSettings::draft2020_12().with(|settings| settings.definitions_path = "/components/schemas".into());
    let mut requests = settings.clone().for_deserialize().into_generator();
    let mut answers = settings.for_serialize().into_generator();
    let content = |schema: Schema| json!({ "application/json": { "schema": schema } });
    let error = json!({
        "description": "400 a malformed request, 401 no or a wrong token, 403 a lesser role, 404 no such thing, 409 refused by the daemon, \
                        503 the daemon hangs or stops. A malformed query is answered in plain text.",
        "content": content(answers.subschema_for::<ErrorBody>()),
    });
    let mut paths = JsonObject::new();
    for operation in operations {
        let ok = json!({ "description": "Success.", "content": content((operation.answer)(&mut answers)) });
        let mut described = json!({
            "operationId": operation.id,
            "summary": operation.summary,
            "parameters": operation.parameters(&mut requests),
            "responses": { "200": ok, "default": error },
        });
        if let Some(body) = operation.body {
            described["requestBody"] = json!({ "required": true, "content": content(body(&mut requests)) });
        }
        if operation.access == Access::Witness {
            described["security"] = json!([]);
        }
        let method = if operation.body.is_some() { "post" } else { "get" };
        paths.insert(operation.path.into(), json!({ method: described }));
    }
    // Where both have a type, that of the requests is the looser one: fields may be left out there.
    let mut schemas = answers.take_definitions(true);
    schemas.extend(requests.take_definitions(true));
    let about = "On the local socket no token is needed. Later releases add fields and values: ignore those that you do not know.";
    let token = json!({ "token": { "type": "http", "scheme": "bearer" } });
    JsonObject::from_iter([
        ("openapi".into(), json!("3.1.0")),
        ("info".into(), json!({ "title": "understudy", "version": env!("CARGO_PKG_VERSION"), "description": about })),
        ("security".into(), json!([{ "token": [] }])),
        ("paths".into(), paths.into()),
        ("components".into(), json!({ "schemas": schemas, "securitySchemes": token })),
    ])
}
