//! Record batches from producers, with every codec. Length, magic and CRC are corrected, as an attacker could do. So
//! the rest of the batch is tested too.

use record::{BatchView, Limits, MAX_DECOMPRESSED_BATCH_BYTES, Records, check};

use crate::helpers::repair_batch;

pub(crate) fn run(bytes: &[u8]) {
    let mut batch = bytes.to_vec();
    repair_batch(&mut batch);
    let Ok(info) = check(&batch, &Limits::default()) else { return };
    let view = BatchView::new(&batch).expect("a checked batch is one");
    view.verify_crc().expect("the CRC was checked");
    let records = Records::of(&view, MAX_DECOMPRESSED_BATCH_BYTES).expect("a checked batch can be read");
    let mut count = 0;
    for record in records.iter() {
        let record = record.expect("each record of a checked batch can be read");
        record.headers.iter().for_each(drop);
        count += 1;
    }
    assert_eq!(count, info.count);
}
