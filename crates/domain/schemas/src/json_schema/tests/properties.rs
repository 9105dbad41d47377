//! Properties of the compatibility check, on random schemas.

use super::*;

const NAMES: [&str; 3] = ["a", "b", "ab"];

/// Generates schemas from a seed. Two generators with the same seed make the same choices, except for the choice with
/// the number `mutation`.
#[derive(Clone, Copy, Default)]
struct Generator {
    state: u64,
    choices: usize,
    mutation: usize,
    annotates: bool,
    /// Generates `oneOf`, and keywords without their `type`. The check accepts some changes to them by convention.
    has_conventions: bool,
}

impl Generator {
    /// SplitMix64.
    fn next(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, limit: usize) -> usize {
        self.choices += 1;
        (self.next() as u32 as usize + usize::from(self.choices == self.mutation)) % limit
    }

    fn pick(&mut self, options: &[&'static str]) -> &'static str {
        options[self.below(options.len())]
    }

    /// Runs `generate` on a separate sequence, so that a mutation inside it does not change what follows.
    fn isolated(&mut self, generate: impl FnOnce(&mut Self) -> String) -> String {
        let mut inner = Generator { state: self.next(), ..*self };
        let text = generate(&mut inner);
        self.choices = inner.choices;
        text
    }

    /// Generates a schema for a property or an item, where recursion is well-founded.
    fn nested(&mut self, depth: usize) -> String {
        self.isolated(|it| if it.below(8) == 0 { r##"{"$ref":"#"}"##.to_owned() } else { it.schema(depth) })
    }

    fn schema(&mut self, depth: usize) -> String {
        if depth == 0 {
            return self.pick(&["true", "false", r#"{"type":"integer"}"#, r#"{"type":"string"}"#, "true"]).to_owned();
        }
        let kind = self.pick(&["object", "object", "array", "number", "integer", "string"]);
        let mut fields = vec![match self.below(5) {
            0 => format!(r#""type":["{kind}","null"]"#),
            1 if self.has_conventions => r#""x-untyped":true"#.to_owned(),
            _ => format!(r#""type":"{kind}""#),
        }];
        for _ in 0..4 {
            fields.push(self.isolated(|it| it.keyword(kind, depth - 1)));
        }
        if self.annotates {
            fields.insert(0, r#""description":"text","example":{"type":"order"},"default":null"#.to_owned());
        }
        format!("{{{}}}", fields.join(","))
    }

    fn keyword(&mut self, kind: &str, depth: usize) -> String {
        let keywords: &[&str] = match kind {
            _ if self.below(5) == 0 => &["allOf", "anyOf", "oneOf", "not", "if", "enum"],
            "object" => &[
                "properties",
                "properties",
                "patternProperties",
                "additionalProperties",
                "unevaluatedProperties",
                "required",
                "dependentSchemas",
                "maxProperties",
                "title",
            ],
            "array" => &["prefixItems", "items", "unevaluatedItems", "contains", "minContains", "maxContains", "title"],
            "string" => &["minLength", "maxLength", "title"],
            _ => &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "title"],
        };
        let name = match self.pick(keywords) {
            "oneOf" if !self.has_conventions => "anyOf",
            name => name,
        };
        let mut schema = || self.isolated(|it| it.schema(depth));
        let operand = match name {
            "allOf" | "anyOf" | "oneOf" => format!("[{},{}]", schema(), schema()),
            "not" => schema(),
            "if" => format!(r#"{},"then":{},"else":{}"#, schema(), schema(), schema()),
            "dependentSchemas" => format!(r#"{{"a":{}}}"#, schema()),
            "enum" => format!("[{},{}]", self.value(1), self.value(1)),
            "required" => format!(r#"["{}"]"#, self.pick(&NAMES)),
            "properties" => {
                format!("{{{}}}", list((0..2).map(|_| format!(r#""{}":{}"#, self.pick(&NAMES), self.nested(depth)))))
            }
            "patternProperties" => format!(r#"{{"{}":{}}}"#, self.pick(&["^a", "^b", "b"]), self.nested(depth)),
            "prefixItems" => format!("[{}]", list((0..=self.below(2)).map(|_| self.nested(depth)))),
            "items" | "contains" | "additionalProperties" | "unevaluatedProperties" | "unevaluatedItems" => {
                self.nested(depth)
            }
            "title" => r#""t""#.to_owned(),
            _ => (self.below(3) + usize::from(name == "multipleOf")).to_string(),
        };
        format!(r#""{name}":{operand}"#)
    }

    fn value(&mut self, depth: usize) -> String {
        match self.below(if depth == 0 { 1 } else { 4 }) {
            0 => self.pick(&["null", "0", "1", "2", "3", "1.5", r#""""#, r#""a""#, r#""abc""#]).to_owned(),
            1 => format!("[{}]", list((0..self.below(4)).map(|_| self.value(depth - 1)))),
            _ => {
                let fields =
                    (0..self.below(3)).map(|_| format!(r#""{}":{}"#, self.pick(&NAMES), self.value(depth - 1)));
                format!("{{{}}}", list(fields))
            }
        }
    }
}

#[test]
fn a_schema_is_compatible_with_a_copy_that_differs_only_in_annotations() {
    for seed in 0..300 {
        let mut generator = Generator { state: seed, has_conventions: true, ..Generator::default() };
        let annotated = Generator { annotates: true, ..generator }.schema(3);
        let plain = generator.schema(3);
        for (new, old) in [(&plain, &plain), (&plain, &annotated), (&annotated, &plain)] {
            assert_eq!(unreadable(new, old), [""; 0], "seed {seed}: {plain}");
        }
    }
}

#[test]
fn a_compatible_schema_accepts_the_values_of_its_predecessor() {
    check_mutations(Generator::default(), |schema| schema);
}

#[test]
fn a_compatible_negation_accepts_the_values_of_its_predecessor_without_exceptions() {
    let options = Generator { has_conventions: true, annotates: true, ..Generator::default() };
    check_mutations(options, |schema| format!(r#"{{"not":{schema}}}"#));
}

fn check_mutations(options: Generator, wrap: fn(String) -> String) {
    let mut generator = Generator::default();
    let values: Vec<Json> = (0..150).map(|_| Json::parse(&generator.value(2)).unwrap()).collect();
    let mut compatible = 0;
    for seed in 0..1_000 {
        let mut generator = Generator { state: seed, ..options };
        let original = wrap(generator.schema(2));
        let mutation = 1 + generator.below(generator.choices);
        let mutated = wrap(Generator { state: seed, mutation, ..options }.schema(2));
        for (old_text, new_text) in [(&original, &mutated), (&mutated, &original)] {
            let (old, new) = (schema(old_text), schema(new_text));
            if old_text != new_text && new.unreadable(&old).is_empty() {
                compatible += 1;
                let lost = values.iter().find(|value| old.validate(value).is_ok() && new.validate(value).is_err());
                assert_eq!(lost, None, "seed {seed}: {new_text} after {old_text}");
            }
        }
    }
    assert!(compatible > 300, "only {compatible} pairs are compatible");
}
