//! A conversation with the language server.

use std::fs::{self, File};

use serde_json::{Value, json};

use crate::common::{stormglass, temp_dir, to_text};

#[test]
fn positions_count_utf16_code_units() {
    let text = "(nodes: 3,\r\nname: \"a\", /* 🌩 */ protocol: Raft, sede: 1)";
    let document = json!({ "uri": "file:///a.ron", "text": text });
    let at = |character| {
        json!({
            "textDocument": document,
            "position": { "line": 1, "character": character },
        })
    };
    let change = json!({
        "textDocument": document,
        "contentChanges": [{ "text": text.replace("sede", "seed") }],
    });
    let messages = [
        json!({ "id": 1, "method": "initialize" }),
        json!({ "method": "textDocument/didOpen", "params": at(0) }),
        json!({ "id": 2, "method": "textDocument/hover", "params": at(30) }),
        json!({ "id": 3, "method": "textDocument/completion", "params": at(38) }),
        json!({ "method": "textDocument/didChange", "params": change }),
        json!({ "id": 4, "method": "unknown" }),
    ];
    let frames = messages.map(|it| format!("Content-Length: {}\r\n\r\n{it}", it.to_string().len()));
    let directory = temp_dir();
    let input = directory.path().join("input");
    fs::write(&input, frames.concat()).unwrap();
    let output = stormglass().arg("lsp").stdin(File::open(input).unwrap()).output().unwrap();
    let stdout = to_text(&output.stdout);
    let bodies = stdout.split("Content-Length").filter_map(|it| Some(&it[it.find('{')?..]));
    let replies: Vec<Value> = bodies.map(|it| serde_json::from_str(it).unwrap()).collect();

    let range = |start, end| {
        json!({
            "start": { "line": 1, "character": start },
            "end": { "line": 1, "character": end },
        })
    };
    let errors = |reply: &Value| -> Vec<Value> {
        reply["params"]["diagnostics"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| it["severity"] == 1)
            .map(|it| it["range"].clone())
            .collect()
    };
    assert_eq!(errors(&replies[1]), [range(36, 40)]);
    assert_eq!(replies[2]["result"]["range"], range(30, 34));
    let edit = json!({ "range": range(36, 40), "newText": "seed" });
    assert!(replies[3]["result"].as_array().unwrap().iter().any(|it| it["textEdit"] == edit));
    assert!(errors(&replies[4]).is_empty());
    assert_eq!(replies[5]["error"]["code"], -32601);
}
