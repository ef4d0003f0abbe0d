"""Turns a release's rustdoc JSON into Rust code that uses every public item. See docs/internals/compatibility.md.

The compiler then decides whether the API is still compatible, so aliases and re-exports count.
"""

import json
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Any

Node = dict[str, Any]

FORMAT_VERSION = 61

# rustdoc gives the defining path of a foreign item, which is often private. By default the public path is
# `std::MODULE::Name` or `CRATE::Name`; these modules are the exceptions.
PUBLIC_MODULES = {
    "futures_core::future": "futures_util::future",
    "http::header": "axum::http",
    "nix::sys::signal": "nix::sys::signal",
    "rustix": "rustix::process",
    "serde_core::de": "serde::de",
    "serde_core::ser": "serde",
    "sqlx_core": "sqlx",
    "std::os::fd": "std::os::fd",
    "tokio::net::tcp": "tokio::net",
    "tokio::net::unix": "tokio::net::unix::pipe",
    "tokio::sync::mpsc": "tokio::sync::mpsc",
    "tokio::sync::watch": "tokio::sync::watch",
    "tokio_util::sync": "tokio_util::sync",
    "tracing_subscriber::filter": "tracing_subscriber::filter",
}
# Traits that a program cannot usefully name in a bound on stable Rust.
SKIPPED_TRAITS = {"Drop", "Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}


def variant(node: Node) -> tuple[str, Any]:
    """Splits an externally tagged enum."""
    ((tag, value),) = node.items()
    return tag, value


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


class Syntax:
    """Prints types and generics as a user of the crate would write them."""

    def __init__(self, document: Node, public_paths: dict[int, str]) -> None:
        self.foreign_paths: Node = document["paths"]
        self.public_paths = public_paths
        self.self_type = "Self"

    def name(self, item_id: int) -> str:
        if item_id in self.public_paths:
            return self.public_paths[item_id]
        parts = self.foreign_paths[str(item_id)]["path"]
        if parts[0] == "cronlatch":
            return "_"  # Public, but not exported under any name.
        default = f"std::{parts[1]}" if parts[0] in ("std", "core", "alloc") else parts[0]
        matches = (public for prefix, public in PUBLIC_MODULES.items() if "::".join(parts).startswith(prefix))
        return f"{next(matches, default)}::{parts[-1]}"

    def path(self, node: Node, extra: Iterable[str] = ()) -> str:
        name = self.name(node["id"])
        if not node["args"]:
            return name + angled(extra)
        tag, args = variant(node["args"])
        if tag == "parenthesized":
            return f"{name}({', '.join(map(self.type, args['inputs']))}) -> {self.type(args['output'])}"
        arguments = [arg.get("lifetime") or self.type(arg["type"]) for arg in args["args"]]
        return name + angled([*arguments, *map(self.constraint, args["constraints"]), *extra])

    def constraint(self, node: Node) -> str:
        tag, value = variant(node["binding"])
        return str(node["name"]) + (
            f" = {self.type(value['type'])}" if tag == "equality" else f": {self.bounds(value)}"
        )

    def type(self, node: Node | None) -> str:
        tag, value = variant(node or {"tuple": []})
        match tag:
            case "resolved_path":
                return self.path(value)
            case "generic" | "primitive":
                return {"Self": self.self_type, "never": "!"}.get(value, str(value))
            case "borrowed_ref":
                lifetime = f"{value['lifetime']} " if value["lifetime"] else ""
                return f"&{lifetime}{'mut ' * value['is_mutable']}{self.type(value['type'])}"
            case "tuple":
                return f"({''.join(self.type(part) + ',' for part in value)})"
            case "slice":
                return f"[{self.type(value)}]"
            case "array":
                return f"[{self.type(value['type'])}; {value['len']}]"
            case "impl_trait":
                return f"(impl {self.bounds(value)})"
            case "dyn_trait":
                bounds = [*(self.path(bound["trait"]) for bound in value["traits"]), value["lifetime"]]
                return f"(dyn {' + '.join(filter(None, bounds))})"
        raise ValueError(f"unsupported type: {node}")

    def bound(self, node: Node) -> str:
        tag, value = variant(node)
        if tag == "use":
            return f"use<{', '.join(variant(capture)[1] for capture in value)}>"
        return str(value) if tag == "outlives" else self.path(value["trait"])

    def bounds(self, nodes: list[Node]) -> str:
        return " + ".join(map(self.bound, nodes))

    def generics(self, *nodes: Node) -> tuple[str, str]:
        """Returns the combined parameter list and where clause."""
        names, predicates = [], []
        for node in nodes:
            for parameter in node["params"]:
                details = variant(parameter["kind"])[1]
                if not details.get("is_synthetic"):
                    names.append(parameter["name"])
                    if details.get("bounds"):
                        predicates.append(f"{parameter['name']}: {self.bounds(details['bounds'])}")
            for tag, value in map(variant, node["where_predicates"]):
                if tag == "lifetime_predicate":
                    predicates.append(f"{value['lifetime']}: {' + '.join(value['outlives'])}")
                else:
                    predicates.append(f"{self.type(value['type'])}: {self.bounds(value['bounds'])}")
        names.sort(key=lambda name: not name.startswith("'"))
        return angled(names), f" where {', '.join(predicates)}" if predicates else ""


class Generator:
    """Produces one line of Rust for each fact about the API."""

    def __init__(self, document: Node) -> None:
        self.index: Node = document["index"]
        self.exports = sorted(self.walk(self.index[str(document["root"])], ""))
        self.syntax = Syntax(document, {item_id: path for path, item_id in self.exports})

    def items(self, ids: list[int | None]) -> list[Node]:
        return [self.index[str(item_id)] for item_id in ids if item_id is not None]

    def walk(self, module: Node, prefix: str) -> Iterator[tuple[str, int]]:
        for entry in self.items(module["inner"]["module"]["items"]):
            export = entry["inner"].get("use", entry)
            target = self.index.get(str(export["id"]))
            if export.get("is_glob"):
                yield from self.walk(self.index[str(export["id"])], prefix)
                continue
            yield prefix + export["name"], export["id"]
            if target and "module" in target["inner"]:
                yield from self.walk(target, f"{prefix}{export['name']}::")

    def lines(self) -> Iterator[str]:
        for path, item_id in self.exports:
            yield f"use cronlatch::{path}{' as _' if '::' in path else ''};"
            if self.syntax.name(item_id) == path and str(item_id) in self.index:
                yield from (f"const _: () = {{ {check} }};" for check in self.checks(path, self.index[str(item_id)]))

    def checks(self, path: str, item: Node, *outer: Node) -> Iterator[str]:
        tag, inner = variant(item["inner"])
        match tag:
            case "function":
                yield self.call(path, inner, *outer)
            case "constant" | "assoc_const":
                yield f"let _: {self.syntax.type(inner['type'])} = {path};"
            case "type_alias":
                generics = self.syntax.generics(inner["generics"])[0]
                yield f"fn f{generics}(x: *mut {path}{generics}) -> *mut {self.syntax.type(inner['type'])} {{ x }}"
            case "struct" | "enum":
                yield self.exhaustive_match(path, inner)
                yield from self.impls([impl["inner"]["impl"] for impl in self.items(inner["impls"])])
            case "trait":
                yield from self.trait(path, inner)
            case "module":
                pass
            case _:
                raise ValueError(f"unsupported item: {path} is a {tag}")

    def signature(self, name: str, function: Node, *outer: Node) -> str:
        generics, where = self.syntax.generics(*outer, function["generics"])
        inputs = ", ".join(f"{argument}: {self.syntax.type(node)}" for argument, node in function["sig"]["inputs"])
        qualifiers = "const " * function["header"]["is_const"] + "async " * function["header"]["is_async"]
        return f"{qualifiers}fn {name}{generics}({inputs}) -> {self.syntax.type(function['sig']['output'])}{where}"

    def has_unnamed_type(self, function: Node) -> bool:
        return re.search(r"(?<!')\b_\b", self.signature("f", function)) is not None

    def call(self, path: str, function: Node, *outer: Node) -> str:
        """Wraps a function in one with the released signature."""
        if self.has_unnamed_type(function):
            return f"let _ = {path};"
        arguments = [name for name, _ in function["sig"]["inputs"]]
        body = f"{{ {path}({', '.join(arguments)}){'.await' * function['header']['is_async']} }}"
        if "self" not in arguments:
            return f"{self.signature('f', function, *outer)} {body}"
        # An extension trait keeps the lifetime elision rules of `self`.
        signature = self.signature("f", function).removeprefix("const ")
        declaration = signature.replace(self.syntax.type(function["sig"]["inputs"][0][1]), self.receiver(function), 1)
        generics, where = self.syntax.generics(*outer)
        impl = f"impl{generics} X{generics} for {self.syntax.self_type}{where}"
        return f"trait X{generics} {{ {declaration}; }} {impl} {{ {signature} {body} }}"

    def receiver(self, function: Node) -> str:
        return self.syntax.type(function["sig"]["inputs"][0][1]).replace(self.syntax.self_type, "Self")

    def exhaustive_match(self, path: str, definition: Node) -> str:
        """Fails to compile when a field or variant is added, removed or given another type."""
        generics = self.syntax.generics(definition["generics"])[0]
        self.syntax.self_type = path + generics
        if "variants" in definition:
            variants = self.items(definition["variants"])
            arms = [self.arm(f"{path}::{item['name']}", item["inner"]["variant"]["kind"]) for item in variants]
        else:
            arms = [self.arm(path, definition["kind"])]
        return f"fn f{generics}(x: {path}{generics}) {{ match x {{ {' '.join(arms)} }} }}"

    def arm(self, path: str, kind: Node | str) -> str:
        if isinstance(kind, str):
            return f"{path} => {{}}"
        tag, value = variant(kind)
        ids, has_private = (value, None in value) if tag == "tuple" else (value["fields"], value["has_stripped_fields"])
        fields = {field["name"]: self.syntax.type(field["inner"]["struct_field"]) for field in self.items(ids)}
        pattern = "".join(f"{name}: ref _{name}, " for name in fields) + ".. " * has_private
        types = "".join(f"let _: Type<{text}> = type_of(_{name}); " for name, text in fields.items())
        return f"{path} {{ {pattern}}} => {{ {types}}}"

    def impls(self, impls: list[Node]) -> Iterator[str]:
        bounds: dict[tuple[str, str, str], list[str]] = {}
        for impl in impls:
            if impl["blanket_impl"] or impl["is_negative"]:
                continue
            subject = self.syntax.self_type = self.syntax.type(impl["for"]).replace("'_", "'static")
            members = self.items(impl["items"])
            if not impl["trait"]:
                for item in members:
                    yield from self.checks(f"<{subject}>::{item['name']}", item, impl["generics"])
            elif self.syntax.name(impl["trait"]["id"]).split("::")[-1] not in SKIPPED_TRAITS:
                types = ((item["name"], item["inner"].get("assoc_type")) for item in members)
                bindings = [f"{name} = {self.syntax.type(node['type'])}" for name, node in types if node]
                key = (subject, *self.syntax.generics(impl["generics"]))
                bounds.setdefault(key, []).append(self.syntax.path(impl["trait"], bindings))
        for (subject, generics, where), traits in bounds.items():
            yield f"fn f{generics}(x: {subject}) -> impl {' + '.join(traits)}{where} {{ x }}"

    def trait(self, path: str, definition: Node) -> Iterator[str]:
        """Implements the trait, which fails when it gains a required method, and calls each method."""
        methods = {item["name"]: item["inner"]["function"] for item in self.items(definition["items"])}
        self.syntax.self_type = "Self"
        required = [f"{self.signature(name, f)} {{ loop {{}} }}" for name, f in methods.items() if not f["has_body"]]
        has_blanket = any("generic" in it["inner"]["impl"]["for"] for it in self.items(definition["implementations"]))
        # A blanket implementation of required methods is for the crate's private backends, so it excludes Implementor.
        if has_blanket and not required:
            yield f"fn f(x: Implementor) -> impl {path} {{ x }}"
        else:
            yield f"impl {path} for Implementor {{ {' '.join(required)} }}"
        yield f"fn f(x: impl {path}) -> impl {self.syntax.bounds(definition['bounds']) or 'Sized'} {{ x }}"
        self.syntax.self_type = f"(dyn {path} + 'static)" if definition["is_dyn_compatible"] else "Implementor"
        yield f"fn f(x: &{self.syntax.self_type}) {{}}"
        # No program can override a method whose signature it cannot write, so such a method is internal to the crate.
        provided = {name: f for name, f in methods.items() if f["has_body"] and not self.has_unnamed_type(f)}
        yield from (self.call(f"{path}::{name}", f) for name, f in provided.items())


def main() -> None:
    document = json.load(sys.stdin)
    if document["format_version"] != FORMAT_VERSION:
        sys.exit(
            f"generate.py reads rustdoc JSON format {FORMAT_VERSION} (Rust 1.100), not {document['format_version']}"
        )
    print("// @generated by generate.py. Do not edit: an error here means that the released API was broken.")
    print("\n".join(Generator(document).lines()))


if __name__ == "__main__":
    main()
