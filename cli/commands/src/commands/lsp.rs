//! `stormglass lsp`: diagnostics, quick fixes, completion and hover help for editors.
//!
//! Source: the Language Server Protocol, version 3.17. The server reads scenarios, but never runs
//! them.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use format::editor::LanguageService;
use format::{Overrides, Severity, validate};
use frontend::error::Error;
use frontend::exit::Exit;
use lsp_server::{ErrorCode, Message, Notification, Request, Response};
use percent_encoding::percent_decode_str;
use registry::Registry;
use serde_json::{Value, json};

/// Values of the protocol's enumerations.
const SYNC_FULL_TEXT: u8 = 1;
const SEVERITY_ERROR: u8 = 1;
const SEVERITY_WARNING: u8 = 2;
const COMPLETION_FIELD: u8 = 5;
const COMPLETION_ENUM_MEMBER: u8 = 20;

/// Serves one editor on standard input and output.
pub fn serve(registry: &Registry) -> Result<Exit, Error> {
    let mut server =
        Server { registry, language: LanguageService::new(registry), documents: BTreeMap::new() };
    while let Some(message) = Message::read(&mut io::stdin().lock()).map_err(Error::io)? {
        let reply = match message {
            Message::Request(request) => Some(Message::from(server.on_request(request))),
            Message::Notification(it) if it.method == "exit" => break,
            Message::Notification(it) => server.on_notification(&it).map(Message::from),
            Message::Response(_) => None,
        };
        if let Some(reply) = reply {
            reply.write(&mut io::stdout().lock()).map_err(Error::io)?;
        }
    }
    Ok(Exit::Success)
}

struct Server<'a> {
    registry: &'a Registry,
    language: LanguageService<'a>,
    /// The text of each open document, by URI.
    documents: BTreeMap<String, String>,
}

impl Server<'_> {
    fn on_request(&self, Request { id, method, params }: Request) -> Response {
        let result = match method.as_str() {
            "initialize" => Some(json!({
                "serverInfo": { "name": "stormglass", "version": env!("CARGO_PKG_VERSION") },
                "capabilities": { "textDocumentSync": SYNC_FULL_TEXT, "hoverProvider": true, "completionProvider": {}, "codeActionProvider": true },
            })),
            "textDocument/completion" => self.complete(&params),
            "textDocument/hover" => self.hover(&params),
            "textDocument/codeAction" => self.quick_fixes(&params),
            "shutdown" => None,
            _ => {
                return Response::new_err(
                    id,
                    ErrorCode::MethodNotFound as i32,
                    format!("unsupported method `{method}`"),
                );
            }
        };
        Response::new_ok(id, result)
    }

    fn on_notification(
        &mut self,
        Notification { method, params }: &Notification,
    ) -> Option<Notification> {
        let uri = params["textDocument"]["uri"].as_str()?;
        let text = match method.as_str() {
            "textDocument/didOpen" => Some(params["textDocument"]["text"].as_str()?),
            "textDocument/didChange" => {
                Some(params["contentChanges"].as_array()?.last()?["text"].as_str()?)
            }
            "textDocument/didClose" => None,
            _ => return None,
        };
        match text {
            Some(text) => self.documents.insert(uri.to_owned(), text.to_owned()),
            None => self.documents.remove(uri),
        };
        let diagnostics = Vec::from_iter(
            text.into_iter().flat_map(|text| self.diagnostics(uri, text)).map(|it| it.0),
        );
        Some(Notification::new(
            "textDocument/publishDiagnostics".to_owned(),
            json!({ "uri": uri, "diagnostics": diagnostics }),
        ))
    }

    /// Returns each diagnostic, and the action that applies its suggested fix.
    fn diagnostics(&self, uri: &str, text: &str) -> Vec<(Value, Option<Value>)> {
        // Data files are relative to the scenario. On Windows, the path starts after the slash in
        // `file:///c:/`.
        let path = uri
            .strip_prefix(if cfg!(windows) { "file:///" } else { "file://" })
            .unwrap_or_default();
        let mut sources = format::library_sources(self.registry);
        let file = sources.add(percent_decode_str(path).decode_utf8_lossy(), text);
        let diagnostics = validate(&sources, file, &Overrides::default(), self.registry.entries());
        diagnostics
            .into_iter()
            .map(|it| {
                let range = if it.span.source == file { it.span.range() } else { 0..0 };
                let severity =
                    if it.severity == Severity::Error { SEVERITY_ERROR } else { SEVERITY_WARNING };
                let diagnostic = json!({
                        "range": to_range(sources.text(file), range),
                        "severity": severity,
                        "code": it.code.to_string(),
                        "source": "stormglass",
                        "message": it.message(),
                });
                let fix = it
                    .help
                    .filter(|(_, edits)| it.span.source == file && !edits.is_empty())
                    .map(|(help, edits)| {
                        let edits = Value::from_iter(edits.into_iter().map(|(range, new)| {
                            json!({
                                "range": to_range(sources.text(file), range),
                                "newText": new,
                            })
                        }));
                        json!({
                            "title": help,
                            "kind": "quickfix",
                            "diagnostics": [diagnostic],
                            "edit": { "changes": { uri: edits } },
                        })
                    });
                (diagnostic, fix)
            })
            .collect()
    }

    /// Returns the fixes of the diagnostics on the requested lines.
    fn quick_fixes(&self, params: &Value) -> Option<Value> {
        let uri = params["textDocument"]["uri"].as_str()?;
        let line = |owner: &Value, end: &str| owner["range"][end]["line"].as_u64();
        let diagnostics = self.diagnostics(uri, self.documents.get(uri)?).into_iter();
        let selected = diagnostics.filter(|(it, _)| {
            line(it, "start") <= line(params, "end") && line(params, "start") <= line(it, "end")
        });
        Some(selected.filter_map(|(_, fix)| fix).collect())
    }

    fn complete(&self, params: &Value) -> Option<Value> {
        let (text, cursor) = self.cursor(params)?;
        let (word, suggestions) = self.language.complete(text, cursor);
        let colon = if text[word.end..].trim_start().starts_with(':') { "" } else { ": " };
        let range = to_range(text, word);
        let items = suggestions.iter().map(|it| {
            let (kind, suffix) =
                if it.is_field { (COMPLETION_FIELD, colon) } else { (COMPLETION_ENUM_MEMBER, "") };
            json!({
                "label": it.name,
                "kind": kind,
                "detail": it.detail,
                "documentation": { "kind": "markdown", "value": it.description },
                "textEdit": { "range": range, "newText": format!("{}{suffix}", it.name) },
            })
        });
        Some(items.collect())
    }

    fn hover(&self, params: &Value) -> Option<Value> {
        let (text, cursor) = self.cursor(params)?;
        let (word, help) = self.language.hover(text, cursor)?;
        let value = format!("`{}` {}\n\n{}", help.name, help.detail, help.description);
        Some(json!({
            "range": to_range(text, word),
            "contents": { "kind": "markdown", "value": value },
        }))
    }

    /// Returns the document of a request, and its position as a byte offset. Positions count UTF-16
    /// code units.
    fn cursor(&self, params: &Value) -> Option<(&str, usize)> {
        let text = self.documents.get(params["textDocument"]["uri"].as_str()?)?;
        let number = |name| usize::try_from(params["position"][name].as_u64()?).ok();
        let start: usize = text.split_inclusive('\n').take(number("line")?).map(str::len).sum();
        let line = text[start..].lines().next().unwrap_or_default();
        let mut units =
            line.char_indices().flat_map(|(at, it)| std::iter::repeat_n(at, it.len_utf16()));
        Some((text, start + units.nth(number("character")?).unwrap_or(line.len())))
    }
}

/// Converts a byte range to a range of the protocol.
fn to_range(text: &str, bytes: Range<usize>) -> Value {
    let [start, end] = [bytes.start, bytes.end].map(|offset| {
        let before = text.get(..offset).unwrap_or(text);
        let line = before.rsplit('\n').next().unwrap_or_default();
        json!({ "line": before.matches('\n').count(), "character": line.encode_utf16().count() })
    });
    json!({ "start": start, "end": end })
}
