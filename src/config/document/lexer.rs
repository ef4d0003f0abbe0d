//! Splits TOML into tokens, so that the cost of parsing can be estimated in advance and comments can be told from strings.

use std::ops::Range;

use toml_parser::Source;
pub use toml_parser::lexer::TokenKind as Token;

/// Yields each token with its byte range.
pub fn tokens(text: &str) -> impl Iterator<Item = (Token, Range<usize>)> {
    Source::new(text).lex().map(|token| (token.kind(), token.span().start()..token.span().end()))
}

/// Returns the first of the ascending `offsets` that is not in a comment.
pub fn first_outside_comments(text: &str, offsets: &[usize]) -> Option<usize> {
    let mut comments = tokens(text).filter(|(token, _)| *token == Token::Comment).map(|(_, range)| range).peekable();
    offsets.iter().copied().find(|offset| {
        while comments.next_if(|comment| comment.end <= *offset).is_some() {}
        !comments.peek().is_some_and(|comment| comment.contains(offset))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unterminated_string_ends_with_its_line() {
        let text = "a = \"#x\n# y\nz";
        assert_eq!(first_outside_comments(text, &[6, 10]), Some(6));
        assert_eq!(first_outside_comments(text, &[10]), None);
        assert_eq!(first_outside_comments(text, &[10, 12]), Some(12));
    }
}
