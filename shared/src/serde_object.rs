//! Attributes that say once, for a whole struct, how it is serialized and which traits it derives.

macro_rules_attribute::attribute_alias! {
    // Names in camelCase, and nothing is written for what is absent. It goes above the struct's `derive`. A field that
    // is written even when empty opts out with `#[serde_with(skip_apply)]`.
    #[apply(serde_object!)] =
        #[serde_with::apply(
            Option => #[serde(default, skip_serializing_if = "Option::is_none")],
            Vec => #[serde(default, skip_serializing_if = "Vec::is_empty")],
            BTreeMap => #[serde(default, skip_serializing_if = "BTreeMap::is_empty")],
        )]
        #[derive(serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "camelCase")];

    // A part of a Kubernetes object.
    #[apply(api_struct!)] = #[apply(serde_object!)] #[derive(Clone, Debug, Default, PartialEq)];

    // A part of an object of one of our own CRDs, whose schema is generated from it.
    #[apply(crd_struct!)] = #[apply(api_struct!)] #[derive(schemars::JsonSchema)];

    // A part of the IR, in which every field may be absent.
    #[apply(ir_struct!)] = #[apply(api_struct!)] #[serde(default)];

    // A part of a command's JSON output. A test generates the schemas in `docs/schema` from these.
    #[apply(output_struct!)] =
        #[apply(serde_object!)]
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[cfg_attr(test, derive(schemars::JsonSchema))];
}
