/** Small files that a browser can play or show. */

/** Silence, at 8,000 samples of one byte a second. */
export function wavFile(seconds) {
    const file = Buffer.alloc(44 + 8000 * seconds, 128);
    file.write('RIFF....WAVEfmt ');
    [[4, file.length - 8], [16, 16], [20, 0x10001], [24, 8000], [28, 8000], [32, 0x80001], [40, file.length - 44]]
        .forEach(([offset, value]) => file.writeUInt32LE(value, offset));
    file.write('data', 36);
    return file;
}

/** Records a canvas as WebM. */
export async function videoFile(page) {
    return Buffer.from(await page.evaluate(async () => {
        const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
        const context = Object.assign(canvas.getContext('2d'), { fillStyle: '#476' });
        const recorder = new window.MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' });
        const parts = [];
        recorder.ondataavailable = ({ data }) => parts.push(data);
        recorder.start(50);
        for (let x = 0; parts.filter(part => part.size > 0).length < 4; x += 8) {
            context.fillRect(x % 320, 0, 8, 180);
            await new Promise(resolve => setTimeout(resolve, 30));
        }
        await new Promise(resolve => Object.assign(recorder, { onstop: resolve }).stop());
        return [...new Uint8Array(await new window.Blob(parts).arrayBuffer())];
    }));
}

export async function pdfFile(browser) {
    const page = await browser.newPage();
    await page.setContent('<h1>Annual report</h1><p>All files are still here.</p>');
    return page.pdf().finally(() => page.close());
}
