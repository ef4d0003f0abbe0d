//! Tests of the output path, using real pipes.

use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter, Write};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::net::unix::pipe;
use tracing::subscriber::DefaultGuard;

use super::*;
use crate::fleet::{HostName, InstanceId};
use crate::job::{OutputFile, OutputRetention, OutputTo};
use crate::lock::{FencingToken, Owner};
use crate::run::Assignment;
use crate::run::output::reader::DRAIN_TIMEOUT;
use crate::trigger::{RunId, Trigger, TriggerKind};

/// The write ends of a job's output pipes, and the pump that reads them.
struct Piped {
    stdout: PipeWriter,
    stderr: PipeWriter,
    pump: Pump,
}

fn source(output: OutputTo) -> OutputSource {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cronlatch.toml");
    let text = "[database]\nurl = \"sqlite:///x\"\n[jobs.a]\nschedule = \"* * * * *\"\ncommand = [\"x\"]\n";
    std::fs::write(&path, text).unwrap();
    let job = crate::job::Job { output, ..crate::config::load(&path).jobs[0].as_ref().clone() };
    let owner = Owner::generate(&HostName::new("a").unwrap(), InstanceId::generate());
    let assignment = Assignment {
        start_by: None,
        run: RunId::generate(),
        trigger: Trigger::scheduled(job.name.clone(), "2027-01-01T00:00:00Z".parse().unwrap()),
        attempt: 1,
        retries: 0,
        manual: crate::trigger::ManualDetails::default(),
        kind: TriggerKind::Schedule,
        owner,
        resource: job.resource.clone(),
        downstream: Vec::new(),
        job: Arc::new(job),
    };
    OutputSource::new(&assignment, FencingToken::new(7))
}

fn to_file() -> OutputTo {
    OutputTo::File(Box::new(OutputFile { pattern: "/x/{job}".to_owned(), keep: OutputRetention::default() }))
}

fn start(output: OutputTo, file: Option<FileOutput>) -> Piped {
    let ends = [io::pipe().unwrap(), io::pipe().unwrap()];
    let [(out_reader, stdout), (err_reader, stderr)] = ends;
    let receiver = |reader: PipeReader| pipe::Receiver::from_owned_fd(OwnedFd::from(reader)).unwrap();
    let output_of_job = Output { stdout: receiver(out_reader), stderr: receiver(err_reader) };
    let pump = Pump::start(output_of_job, source(output), file, Masker::default(), &LiveOutputs::default());
    Piped { stdout, stderr, pump }
}

/// Returns a pipe that stands in for the file writer.
fn writer() -> (FileOutput, PipeReader) {
    let (reader, stdin) = io::pipe().unwrap();
    let stdin = pipe::Sender::from_owned_fd(OwnedFd::from(stdin)).unwrap();
    (FileOutput { path: "/x/a".into(), stdin }, reader)
}

/// Captures what is logged on this thread.
fn capture_log() -> (DefaultGuard, BufReader<PipeReader>) {
    let (reader, writer) = io::pipe().unwrap();
    let subscriber = tracing_subscriber::fmt().json().with_writer(Mutex::new(writer)).finish();
    (tracing::subscriber::set_default(subscriber), BufReader::new(reader))
}

fn events(log: BufReader<PipeReader>, name: &str) -> Vec<serde_json::Value> {
    let lines = log.lines().map(|line| serde_json::from_str::<serde_json::Value>(&line.unwrap()).unwrap());
    let fields = lines.map(|mut line| line["fields"].take());
    fields.filter(|fields| fields["event"] == name).collect()
}

/// Writes on another thread, because the write may block as a job's would.
async fn write(mut to: PipeWriter, bytes: Vec<u8>) {
    tokio::task::spawn_blocking(move || to.write_all(&bytes).unwrap()).await.unwrap();
}

#[tokio::test]
async fn file_output_is_complete_in_whole_lines_and_only_its_path_is_logged() {
    let (_logging, log) = capture_log();
    let (file, reader) = writer();
    let Piped { stdout, stderr, pump } = start(to_file(), Some(file));
    let reading = tokio::task::spawn_blocking(move || io::read_to_string(BufReader::new(reader)).unwrap());
    let lines = |word: &str| (0..50_000).map(|n| format!("{word} {n}\n")).collect::<String>();
    let (out, err) = (lines("out"), lines("err"));
    tokio::join!(write(stdout, format!("{out}no end").into_bytes()), write(stderr, err.clone().into_bytes()));
    let tail = pump.finish().await.unwrap();
    let text = reading.await.unwrap();
    let of = |word: &str| text.split_inclusive('\n').filter(|line| line.starts_with(word)).collect::<String>();
    assert_eq!((of("out"), of("err")), (out, err));
    assert!((text.contains("\nno end\n") || text.ends_with("\nno end")) && tail.len() <= 8_192);
    drop(_logging);
    let mut names: Vec<_> = log.lines().map(|line| line.unwrap()).collect();
    let only = names.pop().unwrap();
    assert!(names.is_empty() && only.contains("run.output_to_file") && only.contains("/x/a"), "{only}");
}

#[tokio::test]
async fn a_stuck_writer_blocks_the_job_briefly_and_dropped_output_is_counted() {
    let (logging, log) = capture_log();
    let (file, reader) = writer();
    let Piped { stdout, stderr, pump } = start(to_file(), Some(file));
    drop(stderr);
    let line = [[b'x'; 99].as_slice(), b"\n"].concat();
    // More than the pipes can hold, so the write completes only if output is dropped.
    let bytes = line.repeat(10_000);
    let given = bytes.len();
    write(stdout.try_clone().unwrap(), bytes).await;
    while rustix::io::ioctl_fionread(&stdout).unwrap() > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let reading = tokio::task::spawn_blocking(move || io::read_to_string(reader).unwrap());
    write(stdout, b"it goes on\n".to_vec()).await;
    let tail = pump.finish().await.unwrap();
    let text = reading.await.unwrap();
    assert!(text.ends_with("\nit goes on\n") && tail.ends_with("it goes on\n"), "{}", text.len());
    drop(logging);
    let dropped = events(log, "run.output_dropped");
    let sum = |field: &str| dropped.iter().map(|event| event[field].as_u64().unwrap()).sum::<u64>();
    // A line feed is inserted if the gap split a line.
    let missing = given - (text.len() - "it goes on\n".len());
    assert!((missing..=missing + 1).contains(&usize::try_from(sum("bytes")).unwrap()), "{missing} {dropped:?}");
    assert_eq!(dropped[0]["reason"], "its file takes nothing");
}

#[tokio::test]
async fn a_dead_writer_does_not_block_the_job_and_is_reported() {
    let (gone, reader) = writer();
    drop(reader);
    let (logging, log) = capture_log();
    let Piped { stdout, stderr, pump } = start(to_file(), Some(gone));
    drop(stderr);
    write(stdout, b"some line\n".repeat(20_000)).await;
    let tail = pump.finish().await.unwrap();
    assert!(tail.ends_with("some line\n"));
    drop(logging);
    let dropped = events(log, "run.output_dropped");
    let sum = |field: &str| dropped.iter().map(|event| event[field].as_u64().unwrap()).sum::<u64>();
    assert_eq!((sum("count"), sum("bytes")), (20_000, 200_000), "{dropped:?}");
    assert_eq!(dropped[0]["reason"], "the writer of its file is gone");
}

#[tokio::test]
async fn without_a_writer_the_output_is_logged() {
    let (logging, log) = capture_log();
    let Piped { stdout, stderr, pump } = start(to_file(), None);
    drop(stderr);
    write(stdout, b"some line\n".repeat(3)).await;
    pump.finish().await.unwrap();
    drop(logging);
    assert_eq!(events(log, "run.output").len(), 3);
}

#[tokio::test]
async fn discarded_output_appears_only_in_the_tail() {
    let (logging, log) = capture_log();
    let Piped { stdout, stderr, pump } = start(OutputTo::Discard, None);
    write(stdout, b"one line\n".repeat(100_000)).await;
    drop(stderr);
    let tail = pump.finish().await.unwrap();
    assert!(tail.contains("one line\none line\n") && tail.len() <= 8_192, "{tail}");
    drop(logging);
    assert_eq!(log.lines().count(), 0);
}

#[tokio::test]
async fn finish_times_out_on_an_open_pipe_and_keeps_the_unterminated_line() {
    let Piped { mut stdout, stderr, pump } = start(OutputTo::Discard, None);
    drop(stderr);
    stdout.write_all(b"first\nno end").unwrap();
    let since = Instant::now();
    assert_eq!(pump.finish().await.as_deref(), Some("first\nno end\n"));
    let took = since.elapsed();
    assert!(took >= DRAIN_TIMEOUT && took < 20 * DRAIN_TIMEOUT, "{took:?}");
    drop(stdout);
}

#[tokio::test]
async fn an_error_message_follows_the_output_that_was_waiting_in_the_pipe() {
    for _ in 0..10 {
        let Piped { mut stdout, mut stderr, pump } = start(OutputTo::Discard, None);
        stdout.write_all(&b"line\n".repeat(12_000)).unwrap();
        stderr.write_all(b"FATAL\n").unwrap();
        drop((stdout, stderr));
        assert!(pump.finish().await.unwrap().ends_with("line\nFATAL\n"));
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_slow_sink_leaves_in_the_pipes_reaches_the_tail() {
    let (file, mut reader) = writer();
    file.stdin.writable().await.unwrap();
    while file.stdin.try_write(&[b'\n'; 4_096]).is_ok() {}
    let Piped { mut stdout, mut stderr, pump } = start(to_file(), Some(file));
    stdout.write_all(&[b"line\n".repeat(12_000), b"last\n".to_vec()].concat()).unwrap();
    stderr.write_all(b"FATAL\n").unwrap();
    drop((stdout, stderr));
    let read_slowly = async {
        loop {
            tokio::time::sleep(Duration::from_millis(200)).await;
            io::Read::read_exact(&mut reader, &mut [0; 4_096]).unwrap();
        }
    };
    let tail = tokio::select! { biased; tail = pump.finish() => tail.unwrap(), () = read_slowly => unreachable!() };
    assert!(tail.ends_with("line\nlast\nFATAL\n"), "{tail}");
}

#[tokio::test]
async fn no_output_is_lost_across_a_pause_and_a_handover() {
    let (file, read) = writer();
    let Piped { mut stdout, stderr, mut pump } = start(to_file(), Some(file));
    let (sender, mut lines) = tokio::sync::mpsc::unbounded_channel();
    tokio::task::spawn_blocking(move || {
        BufReader::new(read).lines().map_while(Result::ok).for_each(|line| sender.send(line).unwrap());
    });
    stdout.write_all(b"one\ntw").unwrap();
    assert_eq!(lines.recv().await.unwrap(), "one");
    pump.pause().await;
    stdout.write_all(b"o\nthree\n").unwrap();
    drop(stderr);
    // Resume as after an aborted upgrade, then pause again and hand over.
    pump.resume();
    assert_eq!(lines.recv().await.unwrap(), "two");
    assert_eq!(lines.recv().await.unwrap(), "three");
    stdout.write_all(b"fo").unwrap();
    pump.pause().await;
    let mut descriptors = Descriptors::default();
    let snapshot = serde_json::to_string(&pump.into_snapshot(&mut descriptors).unwrap().unwrap()).unwrap();
    let snapshot: ReaderSnapshot = serde_json::from_str(&snapshot).unwrap();
    stdout.write_all(b"ur\n").unwrap();
    drop(stdout);
    let next = Pump::restore(snapshot, source(to_file()), &LiveOutputs::default(), Masker::default(), &mut descriptors)
        .unwrap();
    assert_eq!(next.finish().await.as_deref(), Some("one\ntwo\nthree\nfour\n"));
    assert_eq!(lines.recv().await.unwrap(), "four");
}

#[tokio::test]
async fn output_from_before_a_secret_was_known_is_masked_in_the_tail() {
    let Piped { mut stdout, stderr, mut pump } = start(OutputTo::Discard, None);
    stdout.write_all(b"before hunter2!\nsplit hunt").unwrap();
    while pump.tail().lock().text().is_none() {
        tokio::task::yield_now().await;
    }
    pump.pause().await;
    let mut descriptors = Descriptors::default();
    let snapshot = pump.into_snapshot(&mut descriptors).unwrap().unwrap();
    stdout.write_all(b"er2!\n").unwrap();
    drop((stdout, stderr));
    let variables = crate::shim::ChildVariables::default();
    variables.add([("PASSWORD".to_owned(), "hunter2!".to_owned())]);
    let masker = Masker::with_variables(None, variables);
    let next =
        Pump::restore(snapshot, source(OutputTo::Discard), &LiveOutputs::default(), masker, &mut descriptors).unwrap();
    assert_eq!(next.finish().await.as_deref(), Some("before ********\nsplit ********\n"));
}
