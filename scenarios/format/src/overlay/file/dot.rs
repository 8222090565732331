//! Parser for Graphviz DOT: `graph { a -- b [weight=3] }`, `digraph { a -> b -> {c d} }`. A
//! subgraph that is an endpoint of an edge stands for all of its nodes.
//!
//! The crate `graphviz-rust` rejects a group of nodes before an edge, and `dot-parser` needs
//! exponential time for nested subgraphs. Both reject concatenated strings.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::lexer::{DEPTH_MAX, Language, Lexer, Token};
use super::weight::WeightRank;
use super::{Edge, ParsedGraph, TopologyError, Weight, line_error, parse_weight, weight_rank};

/// Maximum number of edges that statements such as `{a b} -- {c d}` may expand to in one file. The
/// expansion is quadratic in the file size, so this limit is lower than the limit for individually
/// listed edges.
const EXPANDED_EDGES_MAX: usize = 1_000_000;
/// The number of attributes with a weight whose defaults are kept.
const DEFAULTS_MAX: usize = 16;
const KEYWORDS: [&str; 6] = ["subgraph", "node", "edge", "graph", "digraph", "strict"];

/// The weights that the attributes of an edge state, by their rank and name.
type Weights = BTreeMap<(WeightRank, Rc<str>), Option<Weight>>;

/// Returns whether the text looks like DOT.
pub(super) fn detect(text: &str) -> bool {
    Parser::new(text).header().is_ok()
}

/// Parses a DOT graph.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    let mut parser = Parser::new(text);
    parser.header()?;
    parser.statements(1, Weights::new(), 0)?;
    parser.lexer.accept(";")?;
    match parser.lexer.peek()? {
        Some(extra) => Err(line_error(
            extra.line,
            "text after the end of the graph; a file can hold only one graph",
        )),
        None => Ok(parser.graph),
    }
}

struct Parser<'t> {
    lexer: Lexer<'t>,
    graph: ParsedGraph,
    /// In a strict graph, the position of the edge between two nodes. A repetition updates it.
    strict_edges: Option<BTreeMap<(usize, usize), usize>>,
    /// The nodes and the edge defaults of each named subgraph, which a later block can extend.
    subgraphs: BTreeMap<String, (BTreeSet<usize>, Weights)>,
    expanded_edges: usize,
}

impl<'t> Parser<'t> {
    fn new(text: &'t str) -> Parser<'t> {
        Parser {
            lexer: Lexer::new(text, Language::Dot),
            graph: ParsedGraph::default(),
            strict_edges: None,
            subgraphs: BTreeMap::new(),
            expanded_edges: 0,
        }
    }

    /// Parses everything up to the opening brace.
    fn header(&mut self) -> Result<(), TopologyError> {
        self.strict_edges = self.lexer.accept("strict")?.then(BTreeMap::new);
        self.graph.directed = self.lexer.accept("digraph")?;
        if !self.graph.directed && !self.lexer.accept("graph")? {
            return Err(line_error(1, "expected `graph` or `digraph`"));
        }
        self.open_block(1).map(drop)
    }

    /// Parses an optional name and `{`.
    fn open_block(&mut self, line: u32) -> Result<Option<String>, TopologyError> {
        const EXPECTED: &str = "`{` and the nodes of this subgraph";
        if self.lexer.accept("{")? {
            return Ok(None);
        }
        let name = self.lexer.next_or(line, &format!("expected {EXPECTED}"))?;
        let name = self.identifier(name, EXPECTED)?;
        if self.lexer.accept("{")? {
            Ok(Some(name))
        } else {
            Err(line_error(line, format!("expected {EXPECTED}")))
        }
    }

    /// Parses the statements of a block that opened on `line`. Returns its nodes and edge defaults.
    fn statements(
        &mut self,
        line: u32,
        mut defaults: Weights,
        depth: u32,
    ) -> Result<(BTreeSet<usize>, Weights), TopologyError> {
        if depth > DEPTH_MAX {
            let message = format!("subgraphs are nested more than {DEPTH_MAX} levels deep");
            return Err(line_error(line, message));
        }
        let mut nodes = BTreeSet::new();
        loop {
            let token = self.lexer.next_or(line, "unterminated graph, expected `}`")?;
            if token.is("}") {
                return Ok((nodes, defaults));
            } else if token.is("edge") {
                let attributes = self.attributes()?;
                defaults.extend(self.weights(&attributes, token.line)?);
                // Only the first weights can apply, and each subgraph copies the defaults.
                while defaults.len() > DEFAULTS_MAX {
                    defaults.pop_last();
                }
            } else if token.is("node") {
                let attributes = self.attributes()?;
                self.graph.ignore(attributes.iter().map(|(name, _)| name.as_str()));
            } else if token.is("graph") {
                self.attributes()?;
            } else if !token.is("{") && self.lexer.accept("=")? {
                self.value(token.line)?;
            } else if !token.is(";") && !token.is(",") {
                nodes.extend(self.chain(token, &defaults, depth)?.into_iter().flatten());
            }
        }
    }

    /// Parses nodes or a chain of edges, with the attributes. Returns the nodes of each endpoint.
    fn chain(
        &mut self,
        first: Token<'t>,
        defaults: &Weights,
        depth: u32,
    ) -> Result<Vec<Vec<usize>>, TopologyError> {
        let line = first.line;
        let (operator, other) = if self.graph.directed { ("->", "--") } else { ("--", "->") };
        let mut chain = vec![self.endpoint(first, defaults, depth)?];
        while self.lexer.accept(operator)? {
            let next = self.lexer.next_or(line, "an edge needs two endpoints, as in `a -- b`")?;
            chain.push(self.endpoint(next, defaults, depth)?);
        }
        if self.lexer.accept(other)? {
            return Err(line_error(line, "use `--` in a `graph` and `->` in a `digraph`"));
        }
        let attributes = self.attributes()?;
        if chain.len() == 1 {
            self.graph.ignore(attributes.iter().map(|(name, _)| name.as_str()));
            return Ok(chain);
        }
        let own = self.weights(&attributes, line)?;
        let inherited = defaults.iter().filter(|(key, _)| !own.contains_key(*key));
        let stated = own.iter().chain(inherited).filter_map(|(key, it)| Some((key, (*it)?)));
        let weight = stated.min_by_key(|(key, _)| *key).map(|(_, weight)| weight);
        let has_own_weight = own.values().any(Option::is_some);
        for ends in chain.windows(2) {
            self.count_expansion(ends[0].len(), ends[1].len(), line)?;
            for (&from, &to) in
                ends[0].iter().flat_map(|from| ends[1].iter().map(move |to| (from, to)))
            {
                self.add_edge(Edge { from, to, weight }, has_own_weight);
            }
        }
        Ok(chain)
    }

    fn count_expansion(
        &mut self,
        sources: usize,
        targets: usize,
        line: u32,
    ) -> Result<(), TopologyError> {
        if sources > 1 && targets > 1 {
            self.expanded_edges =
                self.expanded_edges.saturating_add(sources.saturating_mul(targets));
        }
        if self.expanded_edges <= EXPANDED_EDGES_MAX {
            return Ok(());
        }
        let message = format!(
            "edges between groups (here {sources} × {targets} nodes) expand to more than \
             {EXPANDED_EDGES_MAX} edges; use smaller groups or list the edges individually"
        );
        Err(line_error(line, message))
    }

    fn add_edge(&mut self, edge: Edge, has_own_weight: bool) {
        let edges = &mut self.graph.edges;
        let Edge { from, to, weight } = edge;
        let ends = if self.graph.directed { (from, to) } else { (from.min(to), from.max(to)) };
        let position = self.strict_edges.as_mut().map(|it| *it.entry(ends).or_insert(edges.len()));
        let is_delay = |weight: Option<Weight>| matches!(weight, Some(Weight::Delay(_)));
        match position.and_then(|it| edges.get_mut(it)) {
            // Graphviz adds the new attributes to the earlier ones, so a delay stays.
            Some(earlier) if has_own_weight && (is_delay(weight) || !is_delay(earlier.weight)) => {
                earlier.weight = weight;
            }
            Some(_) => (),
            None => edges.push(edge),
        }
    }

    /// Parses one endpoint of an edge, such as `a`, `a, b` or `{b c}`, and returns its nodes.
    fn endpoint(
        &mut self,
        mut token: Token<'t>,
        defaults: &Weights,
        depth: u32,
    ) -> Result<Vec<usize>, TopologyError> {
        let line = token.line;
        if token.is("subgraph") || token.is("{") {
            let name = if token.is("{") { None } else { self.open_block(line)? };
            let earlier = name.as_ref().and_then(|it| self.subgraphs.remove(it));
            let (mut nodes, defaults) =
                earlier.unwrap_or_else(|| (BTreeSet::new(), defaults.clone()));
            let (new_nodes, defaults) = self.statements(line, defaults, depth + 1)?;
            nodes.extend(new_nodes);
            // Each reference to a subgraph can stand for many nodes.
            self.count_expansion(nodes.len(), 2 * usize::from(name.is_some()), line)?;
            let endpoint = Vec::from_iter(nodes.iter().copied());
            self.subgraphs.extend(name.map(|name| (name, (nodes, defaults))));
            return Ok(endpoint);
        }
        let mut nodes = Vec::new();
        loop {
            let name = self.identifier(token, "a node")?;
            nodes.push(self.graph.add_node(&name));
            // `a:port` refers to the node `a`.
            while self.lexer.accept(":")? {
                self.value(line)?;
            }
            if !self.lexer.accept(",")? || self.lexer.peek()?.is_none_or(Token::is_punctuation) {
                return Ok(nodes);
            }
            token = self.lexer.next_or(line, "expected a node")?;
        }
    }

    /// Returns the identifier that starts with `token`. `+` joins quoted strings.
    fn identifier(&mut self, token: Token<'t>, expected: &str) -> Result<String, TopologyError> {
        let is_word = token
            .text
            .starts_with(|c: char| c.is_alphanumeric() || !c.is_ascii() || "_-.".contains(c));
        if !token.is_quoted
            && (!is_word || token.is_punctuation() || KEYWORDS.iter().any(|it| token.is(it)))
        {
            return Err(token.instead_of(expected));
        }
        let mut text = token.text.into_owned();
        while token.is_quoted && self.lexer.accept("+")? {
            text += &self.lexer.next_or(token.line, "expected a string after `+`")?.text;
        }
        Ok(text)
    }

    fn value(&mut self, line: u32) -> Result<String, TopologyError> {
        let token = self.lexer.next_or(line, "expected a value")?;
        self.identifier(token, "a value")
    }

    /// Parses any attribute lists `[key=value, ..]`.
    fn attributes(&mut self) -> Result<Vec<(String, String)>, TopologyError> {
        let mut pairs = Vec::new();
        while let Some(line) = self.lexer.peek()?.filter(|it| it.is("[")).map(|it| it.line) {
            self.lexer.accept("[")?;
            loop {
                let key = self.lexer.next_or(line, "this bracket is never closed")?;
                if key.is("]") {
                    break;
                } else if key.is("}") {
                    return Err(line_error(line, "this bracket is never closed"));
                } else if key.is(",") || key.is(";") {
                    continue;
                }
                let name = self.identifier(key.clone(), "the name of an attribute")?;
                if self.lexer.accept("=")? {
                    pairs.push((name, self.value(line)?));
                } else if name.starts_with(|c: char| c.is_ascii_digit()) {
                    return Err(key.instead_of("an attribute; write a decimal comma as a point"));
                }
            }
        }
        Ok(pairs)
    }

    /// Returns the weights among the attributes of an edge, and records the others as ignored.
    fn weights(
        &mut self,
        attributes: &[(String, String)],
        line: u32,
    ) -> Result<Weights, TopologyError> {
        self.graph.ignore_all_but_weight(attributes.iter().map(|(name, _)| name.as_str()));
        let mut weights = Weights::new();
        for (name, text) in attributes {
            if let Some(rank) = weight_rank(name) {
                let weight = parse_weight(name, text).map_err(|it| line_error(line, it))?;
                weights.insert((rank, name.as_str().into()), weight);
            }
        }
        Ok(weights)
    }
}
