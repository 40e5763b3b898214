// Shows a progress line on standard error, and rewrites it in place. Only the main thread uses this code.

import Glibc
import Platform

/// Shows the progress of a run if standard error is a terminal.
///
/// The line is rewritten at most ten times a second. It is erased by `clear()` and when the value is destroyed. Call
/// `clear()` before printing other lines; the next update shows the line again.
package struct ProgressLine: ~Copyable {
    /// The content of the line. Parts that are nil are not shown.
    package struct State: Sendable {
        /// What is running, such as an algorithm's name.
        package var label: String
        /// The fraction done, from 0 to 1. The remaining time is estimated from it.
        package var fraction: Double
        package var loss: Double?
        var updatesPerSecond: Double?

        package init(label: String, fraction: Double, loss: Double? = nil, updatesPerSecond: Double? = nil) {
            self.label = label
            self.fraction = fraction
            self.loss = loss
            self.updatesPerSecond = updatesPerSecond
        }
    }

    /// Whether the line is shown. It is hidden if `isQuiet` is true, if standard error is not a terminal, or if `TERM`
    /// is missing or `dumb`.
    package let isShown: Bool
    private let descriptor: Int32
    private let start: Double
    private var lastShown = -Double.infinity
    private var isOnScreen = false
    /// The lines below the progress line. The cursor stays above them, so they can be erased even if Ctrl-C or the user
    /// has moved it down.
    private var preview: [Substring] = []

    package init(isQuiet: Bool) {
        self.init(isShown: !isQuiet && Terminal.takesEscapes(STDERR_FILENO), descriptor: STDERR_FILENO, now: Self.now())
    }

    init(isShown: Bool, descriptor: Int32, now: Double) {
        self.isShown = isShown
        self.descriptor = descriptor
        start = now
    }

    deinit {
        if isOnScreen { Self.write(eraseAll, to: descriptor) }
    }

    /// Shows `text` below the line from now on, after an empty line. What exceeds `height` is cut off, because
    /// lines that have scrolled away cannot be erased. Default: the terminal's height.
    package mutating func setPreview(_ text: String, height: Int? = nil) {
        clear()
        // Leave two lines for the progress line and the empty line.
        let room = (height ?? Terminal.height(of: descriptor) ?? 24) - 2
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        guard room > 1 else { return }
        preview = [""] + (lines.count > room ? lines.prefix(room - 1) + ["..."] : Array(lines))
    }

    /// Rewrites the line if it is at least 0.1 seconds old. `state` is only evaluated then.
    package mutating func update(_ state: @autoclosure () -> State) {
        update(now: Self.now(), state())
    }

    mutating func update(now: Double, _ state: @autoclosure () -> State) {
        let elapsed = now - start
        show(Self.text(state(), elapsed: elapsed), now: now)
    }

    /// Like `update`, with any text.
    mutating func show(_ text: @autoclosure () -> String, now: Double = Self.now()) {
        guard isShown, now - lastShown >= 0.1 else { return }
        lastShown = now
        let needsPreview = !isOnScreen && !preview.isEmpty
        let below = needsPreview ? Self.wrappingOff + previewText : ""
        isOnScreen = true
        // Automatic wrapping is turned off, because the erase sequence would leave the first part of a wrapped line on
        // the screen.
        Self.write("\(below)\(Self.eraseLine)\(Self.wrappingOff)\(text())\(Self.wrappingOn)", to: descriptor)
    }

    /// Erases the line.
    package mutating func clear() {
        guard isOnScreen else { return }
        isOnScreen = false
        lastShown = -.infinity
        Self.write(eraseAll, to: descriptor)
    }

    static func text(_ state: State, elapsed: Double) -> String {
        let fraction = min(max(state.fraction, 0), 1)
        let filled = Int(fraction * Double(barWidth))
        let bar = String(repeating: "█", count: filled) + String(repeating: "░", count: barWidth - filled)
        var parts = ["\(bar) \(Int(fraction * 100))%", state.label]
        if let loss = state.loss { parts.append("loss \(Quantity.number(loss))") }
        if let rate = state.updatesPerSecond { parts.append("\(Quantity.count(rate)) updates/s") }
        // Show no estimate during the first 1% of the run, where it would fluctuate too much.
        if fraction >= 0.01 { parts.append("\(Quantity.seconds((elapsed / fraction - elapsed).rounded())) left") }
        return parts.joined(separator: "  ")
    }

    /// The preview, and the sequence that moves the cursor back up.
    private var previewText: String { preview.map { "\n" + $0 }.joined() + "\u{1B}[\(preview.count)A" }

    private static let barWidth = 10
    private static let wrappingOff = "\u{1B}[?7l"
    private static let wrappingOn = "\u{1B}[?7h"
    private static let eraseLine = "\r\u{1B}[2K"
    /// The sequence that erases the line and the preview. It first moves the cursor one column to the right, because
    /// tmux copies the screen into its history if erasing begins in the top left corner.
    private var eraseAll: String { Self.eraseLine + (preview.isEmpty ? "" : "\u{1B}[C\u{1B}[J\r") }

    /// The monotonic clock, in seconds.
    static func now() -> Double { Double(monotonicNanoseconds()) * 1e-9 }

    /// Ignores errors: a run continues without its progress line.
    private static func write(_ text: String, to descriptor: Int32) {
        unsafe text.utf8Span.span.bytes.withUnsafeBytes { unsafe _ = Glibc.write(descriptor, $0.baseAddress, $0.count) }
    }
}
