use super::finding::Kind;
use super::*;

fn parse(text: impl AsRef<[u8]>) -> EnvFile {
    EnvFile::read(text.as_ref()).unwrap()
}

fn kinds(findings: &[Finding]) -> Vec<(usize, Kind)> {
    findings.iter().map(|finding| (finding.line, finding.kind)).collect()
}

/// `expected` holds `NAME=VALUE` strings.
#[track_caller]
fn assert_reads(text: &str, expected: &[&str], warnings: &[(usize, Kind)]) {
    for text in [text.to_owned(), format!("{text}\n"), format!("\u{feff}{text}\n").replace('\n', "\r\n")] {
        let file = parse(&text);
        let found: Vec<_> = file.assignments.iter().map(|one| format!("{}={}", one.name, one.value)).collect();
        assert_eq!(found, expected, "{text:?}");
        assert_eq!((kinds(&file.errors), kinds(&file.warnings)), (Vec::new(), warnings.to_vec()), "{text:?}");
    }
}

#[test]
fn ordinary_values_are_read_without_warnings() {
    for (text, expected) in [
        ("A=1", "A=1"),
        ("A=", "A="),
        ("A= \t", "A="),
        ("A=\"\"", "A="),
        ("A==", "A=="),
        ("A=a=b", "A=a=b"),
        ("# it's \\\n\n ; \"x\n  A = two words  ", "A=two words"),
        ("export A=1", "A=1"),
        ("export\t A = '1'", "A=1"),
        ("export=1", "export=1"),
        ("exported = 1", "exported=1"),
        ("log.level=größe", "log.level=größe"),
        ("A= \" a \" ", "A= a "),
        ("A=\"a # b\" # it's \"c\"", "A=a # b"),
        ("A='a'\t#b", "A=a"),
        ("A=#fff", "A=#fff"),
        ("A=http://h/#top", "A=http://h/#top"),
        ("A=it's \"so\"", "A=it's \"so\""),
        ("A=5$", "A=5$"),
        (r#"A="\$B \" \\ \` \d""#, r#"A=$B " \ ` \d"#),
        (r#"A="C:\\""#, r"A=C:\"),
        (r#"A='$B \n \\ "\'"#, r#"A=$B \n \\ "\"#),
        ("A=\"one\n\n # two \nthree\" # c", "A=one\n\n # two \nthree"),
        ("A='one\\\ntwo'", "A=one\\\ntwo"),
        ("A=\"abcd\nZGVmZw==\"", "A=abcd\nZGVmZw=="),
        ("A=\"--fast \\\n  --size=5\"", "A=--fast   --size=5"),
        ("A=\"make \\\nCC=gcc\"", "A=make CC=gcc"),
        ("A=--fast \\\n  --size 5 \\\nb 1", "A=--fast   --size 5 b 1"),
        ("A=one\\\ntwo", "A=onetwo"),
    ] {
        assert_reads(text, &[expected], &[]);
    }
    assert_reads("A='1\n2'\n\u{feff}B=3\nA=4\nFOO=", &["A=1\n2", "B=3", "A=4", "FOO="], &[]);
}

#[test]
fn ambiguous_values_are_taken_literally_with_a_warning() {
    for (text, expected, kind) in [
        (r#"A="a\nb\tc""#, r"A=a\nb\tc", Kind::Escape),
        ("A=a # b", "A=a # b", Kind::Comment),
        ("A= # b", "A=# b", Kind::Comment),
        ("A=$HOME/bin", "A=$HOME/bin", Kind::Expansion),
        ("A=\"${HOME}\"", "A=${HOME}", Kind::Expansion),
        ("A=$(date)", "A=$(date)", Kind::Expansion),
        ("A=`date`", "A=`date`", Kind::Expansion),
        (r"A=a\ b\\", r"A=a\ b\\", Kind::Backslash),
        (r"A=C:\dir\", r"A=C:\dir\", Kind::TrailingBackslash),
        ("A=\"", "A=\"", Kind::UnclosedQuote),
        ("A='a", "A='a", Kind::UnclosedQuote),
        (r#"A="C:\dir\""#, r"A=C:\dir\", Kind::UnclosedQuote),
        (r#"A="{"k":"a\\b"}""#, r#"A={"k":"a\\b"}"#, Kind::TextAfterQuote),
        (r"A='it\'s'", r"A=it\'s", Kind::TextAfterQuote),
        ("A=\"a\"#b", "A=\"a\"#b", Kind::TextAfterQuote),
        ("A+=b", "A+=b", Kind::UnusualName),
    ] {
        assert_reads(text, &[expected], &[(1, kind)]);
    }
}

#[test]
fn a_continuation_line_with_an_option_is_joined_with_a_warning() {
    assert_reads("A=--fast \\\n--size=5", &["A=--fast --size=5"], &[(1, Kind::JoinedAssignment)]);
    assert_reads("A=--fast \\\n--quiet \\\nB=1", &["A=--fast --quiet B=1"], &[(1, Kind::JoinedAssignment)]);
}

#[test]
fn a_stray_quote_or_backslash_does_not_swallow_later_variables() {
    assert_reads("A=\"a\nB=1\nC=\"c\"", &["A=\"a", "B=1", "C=c"], &[(1, Kind::UnclosedQuote)]);
    assert_reads("A='a\n# it's\nB=''", &["A='a", "B="], &[(1, Kind::UnclosedQuote)]);
    assert_reads("A=\"a\\\"\nB=\"#fff\"", &["A=a\\", "B=#fff"], &[(1, Kind::UnclosedQuote)]);
    assert_reads("\nA=a\\\nB=1", &["A=a\\", "B=1"], &[(2, Kind::TrailingBackslash)]);
    assert!(!parse("A='it\\'s'\nB=1").assignments[1].may_be_fragment);
    // Two stray quotes form a valid value in every syntax.
    assert_reads("A=\"a\n\nB=b\"", &["A=a\n\nB=b"], &[(1, Kind::QuotedAssignments)]);
    assert_reads("pw='a\ndb.host=b\n# the users'", &["pw=a\ndb.host=b\n# the users"], &[(1, Kind::QuotedAssignments)]);
}

#[test]
fn names_that_may_be_part_of_a_value_are_marked() {
    let wrapped = format!("A={}\nZGVmZ2g=\nB=1", "abcd".repeat(16));
    for (text, expected) in [
        ("A=\"abcd\nPART=1\nB=1", &["PART", "B"][..]),
        ("A=\"abcd\nPART==\" x\nB=1", &["PART"]),
        ("A=\"{\"a\":\n\"b=\"}\"", &["\"b"]),
        ("A=abcd\nZGVmZw==\nB=1", &["ZGVmZw"]),
        ("A=abcd\\\nPART=\nB=1", &["PART"]),
        ("A=https://h/\npath?key=1\nB=1", &["path?key"]),
        (&wrapped, &["ZGVmZ2g"]),
        ("A=abcd\napiHost=\nSEP==", &[]),
    ] {
        let file = parse(text);
        let marked: Vec<_> = file.assignments.iter().filter(|one| one.may_be_fragment).map(|one| &*one.name).collect();
        assert_eq!(marked, expected, "{text:?}");
        assert_eq!(file.warnings.is_empty(), expected.is_empty(), "{text:?}");
    }
}

#[test]
fn errors_name_the_line_of_the_cause() {
    let errors = |text: &[u8]| kinds(&parse(text).errors);
    let expected = [(3, Kind::NoAssignment), (4, Kind::InvalidName), (5, Kind::InvalidName), (6, Kind::Nul)];
    assert_eq!(errors(b"A='1\n2'\nodd\n=1\nA B=1\nA=\0"), expected);
    assert_eq!(errors(b"A=1\nB=\"one\ntwo\nthree"), [(2, Kind::BrokenQuote)]);
    assert_eq!(errors(b"A=\"{\n \"k\": 1\n}\""), [(1, Kind::BrokenQuote)]);
    assert_eq!(errors(b"A='a\nB='b'\nodd"), [(3, Kind::NoAssignment)]);
    assert_eq!(errors(b"# \xf6\0\nA=\"1\" # \xf6\nB=2"), []);
    assert_eq!(errors(b"A=\xf6\n\xf6=1\nB='\n# \xf6'"), [1, 2, 3].map(|line| (line, Kind::InvalidUtf8)));
}

#[test]
fn findings_and_assignments_are_limited() {
    assert_eq!(parse("odd\n".repeat(100)).errors.len(), MAX_FINDINGS);
    // Each quote is unclosed, so this would not finish if each search went to the end of the file.
    let file = parse("A=\"a\n".repeat(MAX_ASSIGNMENTS + 9));
    assert_eq!((file.warnings.len(), file.omitted_warnings), (MAX_FINDINGS, MAX_ASSIGNMENTS + 1 - MAX_FINDINGS));
    assert_eq!(kinds(&file.errors), [(MAX_ASSIGNMENTS + 1, Kind::TooManyAssignments)]);
}

#[test]
fn every_short_text_is_parsed_without_a_panic() {
    const ALPHABET: [char; 8] = ['ä', '=', '"', '\'', '\\', '\n', ' ', '#'];
    for number in 0..ALPHABET.len().pow(5) {
        let tail: String = (0..5).map(|place| ALPHABET[(number >> (3 * place)) & 7]).collect();
        assert_eq!(parse(format!("A={tail}")).assignments[0].name, "A", "{tail:?}");
    }
}

#[test]
fn only_effective_variables_count_towards_the_kernel_limits() {
    let long = format!("A=1\nB={}\n", "x".repeat(3 << 20));
    let (excess, message) = parse(&long).exec_excess().unwrap();
    assert!(excess.is_certain() && message.starts_with("The variable on line 2 takes 3145731 bytes"), "{message}");
    assert_eq!(parse(long + "B=1").exec_excess(), None);
    let total = Excess::of(std::iter::repeat_n(99_991, 70)).unwrap();
    assert!(total.is_certain() && matches!(total, Excess::Total { bytes: 7_000_000, .. }), "{total}");
}
